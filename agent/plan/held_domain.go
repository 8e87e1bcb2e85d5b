package plan

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"
)

const (
	kubeletFlags  = "/var/lib/kubelet/rekindle-flags.env"
	coreDNSConfig = "/etc/rekindle/addons/coredns/config.yaml"
)

var (
	domainFlag = regexp.MustCompile(`--cluster[-_]domain[= ]([\w.-]*)`)
	// zonesLine is the line of a Corefile that names the zones of Services.
	zonesLine = regexp.MustCompile(`(?m)^([ \t]*kubernetes[ \t]+)([^{#\n]*[^{#\s])`)
)

// kubeletFiles returns the kubelet's configuration files in the order in which it reads them, and
// the files that can give it flags.
func (p *Plan) kubeletFiles() (configs, flags []*File) {
	if base := p.file(kubeletConfig); base != nil && base.From == "" {
		configs = append(configs, base)
	}
	for i, f := range p.Files {
		switch {
		case strings.HasPrefix(f.Path, kubeletDropIns+"/") && f.From == "":
			configs = append(configs, &p.Files[i])
		case f.Path == kubeletFlags, strings.HasPrefix(f.Path, path.Join(unitsDir, "kubelet.service")):
			flags = append(flags, &p.Files[i])
		}
	}
	return configs, flags
}

// kubeletDomain returns the domain that the kubelet gives to pods, if the plan shows it.
func (p *Plan) kubeletDomain() (domain string, known bool) {
	configs, flags := p.kubeletFiles()
	for _, f := range configs {
		var fields mapping
		_ = yaml.Unmarshal([]byte(f.Content), &fields) // Check reports it
		if value, isSet := fields[string(Domain)].(string); isSet || f.Path == kubeletConfig {
			domain, known = value, true
		}
	}
	for _, f := range flags {
		for _, match := range domainFlag.FindAllStringSubmatch(f.Content, -1) {
			domain, known = match[1], true
		}
	}
	return domain, known
}

func (p *Plan) setKubeletDomain(domain string) error {
	configs, flags := p.kubeletFiles()
	for _, f := range configs {
		var fields mapping
		_ = yaml.Unmarshal([]byte(f.Content), &fields) // Check reports it
		value, isSet := fields[string(Domain)]
		if value == domain || !isSet && f.Path != kubeletConfig {
			continue
		}

		text, err := applyPatch(f.Content, mapping{string(Domain): domain})
		if err != nil {
			return problem(f.Path, "%w", err)
		}
		f.Content = text
	}

	for _, f := range flags {
		f.Content = domainFlag.ReplaceAllLiteralString(f.Content, "--cluster-domain="+domain)
	}
	return nil
}

// corefile returns the Corefile of the built-in CoreDNS, or "".
func (p *Plan) corefile() string {
	var configMap struct{ Data map[string]string }
	file := p.file(coreDNSConfig)
	if file == nil || yaml.Unmarshal([]byte(file.Content), &configMap) != nil {
		return ""
	}
	return configMap.Data["Corefile"]
}

func isReverseZone(zone string) bool {
	return strings.HasSuffix(strings.TrimSuffix(zone, "."), ".arpa") || strings.Contains(zone, "/")
}

// dnsZones returns the domains in which the built-in CoreDNS answers for Services.
func (p *Plan) dnsZones() (zones []string) {
	for _, match := range zonesLine.FindAllStringSubmatch(p.corefile(), -1) {
		for _, zone := range slices.DeleteFunc(strings.Fields(match[2]), isReverseZone) {
			zones = append(zones, strings.TrimSuffix(zone, "."))
		}
	}
	return distinct(zones)
}

func (p *Plan) setDNSZones(zones []string) error {
	corefile := zonesLine.ReplaceAllStringFunc(p.corefile(), func(line string) string {
		match := zonesLine.FindStringSubmatch(line)
		isForward := func(zone string) bool { return !isReverseZone(zone) }
		reverse := slices.DeleteFunc(strings.Fields(match[2]), isForward)
		return match[1] + strings.Join(slices.Concat(zones, reverse), " ")
	})

	file := p.file(coreDNSConfig)
	text, err := applyPatch(file.Content, mapping{"data": mapping{"Corefile": corefile}})
	if err != nil {
		return problem(file.Path, "%w", err)
	}
	file.Content = text
	return nil
}
