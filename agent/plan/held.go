package plan

import (
	"cmp"
	"errors"
	"path"
	"slices"
	"strings"
)

// Setting names something that running pods or stored objects depend on. The store's records use
// these names.
type Setting string

// The settings. To add one, read it in Holds, write it in Hold, and give it a rule in package
// versions.
const (
	Domain     Setting = "clusterDomain"
	DNSZones   Setting = "dnsZones"
	Services   Setting = "service-cluster-ip-range"
	EtcdPrefix Setting = "etcd-prefix"
	Issuers    Setting = "service-account-issuer"
	Audiences  Setting = "api-audiences"
	Pods       Setting = "cluster-cidr"
	MaskIPv4   Setting = "node-cidr-mask-size-ipv4"
	MaskIPv6   Setting = "node-cidr-mask-size-ipv6"
)

// Unreadable is the value of a component's settings if its manifest is only read by the apply.
const Unreadable = "unreadable"

// maskFlag sets the mask of a cluster with one IP family.
const maskFlag = "node-cidr-mask-size"

var settingsOf = map[string][]Setting{
	apiServer:         {Services, EtcdPrefix, Issuers, Audiences},
	controllerManager: {Pods, MaskIPv4, MaskIPv6},
}

// Holds returns the settings as the plan's programs will read them, with their defaults. It has
// none for a program that the node does not run.
func (p *Plan) Holds() map[Setting][]string {
	all := map[Setting][]string{}
	if domain, known := p.kubeletDomain(); known {
		all[Domain] = []string{domain}
	}
	if zones := p.dnsZones(); len(zones) > 0 {
		all[DNSZones] = zones
	}
	if server := p.commandOf(apiServer); server != nil {
		server.readAPIServer(all)
	}
	if manager := p.commandOf(controllerManager); manager != nil {
		manager.readAllocation(all)
	}

	for component, settings := range settingsOf {
		if file := p.file(manifestOf(component)); file == nil || file.From == "" {
			continue
		}
		for _, setting := range settings {
			all[setting] = []string{Unreadable}
		}
	}
	return all
}

// readAPIServer follows pkg/kubeapiserver/options in Kubernetes.
func (c *command) readAPIServer(into map[Setting][]string) {
	into[EtcdPrefix] = []string{path.Join("/", c.last(string(EtcdPrefix), "/registry"))}
	into[Services] = splitLists(cmp.Or(c.last(string(Services), ""), "10.0.0.0/24"))

	into[Issuers] = c.values(string(Issuers))
	into[Audiences] = splitLists(c.values(string(Audiences))...)
	if len(into[Audiences]) == 0 {
		into[Audiences] = into[Issuers]
	}
}

// readAllocation follows setNodeCIDRMaskSizes in Kubernetes' cmd/kube-controller-manager.
func (c *command) readAllocation(into map[Setting][]string) {
	allocates := c.last("allocate-node-cidrs", "false")
	if slices.Contains([]string{"false", "f", "0"}, strings.ToLower(allocates)) {
		return
	}

	for _, network := range splitLists(c.last(string(Pods), "")) {
		mask, size := MaskIPv4, "24"
		if strings.Contains(network, ":") {
			mask, size = MaskIPv6, "64"
		}
		for _, flag := range []string{maskFlag, string(mask)} {
			size = cmp.Or(strings.TrimLeft(c.last(flag, ""), "0"), size)
		}
		into[Pods], into[mask] = append(into[Pods], network), []string{size}
	}
}

// Hold rewrites the plan's files so that a setting has these values, whichever field, flag, patch
// or overlay has given it others. It fails if the files cannot say so.
func (p *Plan) Hold(setting Setting, values []string) error {
	if slices.Equal(p.Holds()[setting], values) {
		return nil
	}

	var err error
	switch setting {
	case Domain:
		err = p.setKubeletDomain(values[0])
	case DNSZones:
		err = p.setDNSZones(values)
	default:
		err = p.setFlag(setting, values)
	}
	if err != nil || slices.Equal(p.Holds()[setting], values) {
		return err
	}
	return problem(string(setting), "cannot keep %s: give the manifest as content, not with from, "+
		"and each flag as an item of its command", strings.Join(values, ", "))
}

func (p *Plan) setFlag(setting Setting, values []string) error {
	component := controllerManager
	if slices.Contains(settingsOf[apiServer], setting) {
		component = apiServer
	}

	c := p.commandOf(component)
	switch {
	case c == nil:
		return nil // Hold reports it
	case setting == Issuers:
		return c.set(string(setting), values...)
	case setting == MaskIPv4, setting == MaskIPv6:
		return errors.Join(c.set(maskFlag), c.set(string(setting), values...))
	}
	return c.set(string(setting), strings.Join(values, ","))
}

// checkRevoked rejects a plan that asks for an issuer or an audience that is revoked.
func (m *maker) checkRevoked() {
	revoked := m.config.Kubernetes.RevokedIssuers
	if len(revoked) == 0 {
		return
	}

	holds := m.plan.Holds()
	for _, name := range revoked {
		if slices.Contains(holds[Issuers], name) || slices.Contains(holds[Audiences], name) {
			m.fail(problem("kubernetes.revokedIssuers", "the API server is still told to accept %s: "+
				"set kubernetes.serviceAccountIssuers and the flag api-audiences without it", name))
		}
	}
}
