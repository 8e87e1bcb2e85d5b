package config

import (
	"fmt"
	"strings"
)

// OldestMinor to NewestMinor are the Kubernetes minors that the built-in roles are written and tested for.
const OldestMinor, NewestMinor = 34, 37

var (
	version  = lazyRegexp(`^[0-9]+\.[0-9]+\.(0|[1-9][0-9]*)(-(alpha|beta|rc)\.[0-9]+)?$`)
	flagName = lazyRegexp(`^[a-z0-9][A-Za-z0-9.-]*$`)
)

// semver returns the major and minor version. It reports a problem if text does not parse.
func (v *validator) semver(path, text, example string) (major, minor int, ok bool) {
	if _, err := fmt.Sscanf(text, "%d.%d.", &major, &minor); err == nil && version.MatchString(text) {
		return major, minor, true
	}
	remedy := "write all three numbers, for instance " + example
	if t := strings.TrimPrefix(text, "v"); t != text && version.MatchString(t) {
		remedy = "leave the v out: " + t
	}
	v.bad(path, "not a version: "+quote(text), remedy)
	return 0, 0, false
}

func (v *validator) kubernetes() {
	k := &v.config.Kubernetes
	if k.Version != "" {
		major, minor, ok := v.semver("kubernetes.version", k.Version, "1.37.2")
		if ok && (major != 1 || minor < OldestMinor || minor > NewestMinor) {
			v.bad("kubernetes.version", fmt.Sprintf("Kubernetes %d.%d is not known to this agent", major, minor),
				fmt.Sprintf("write a version from 1.%d to 1.%d, or use another release of rekindle", OldestMinor, NewestMinor))
		}
	}
	if k.APIEndpoint != "" {
		v.endpoint("kubernetes.apiEndpoint", k.APIEndpoint, []string{"https"}, false)
	}
	v.domain("kubernetes.clusterDomain", k.ClusterDomain)
	for i, issuer := range k.ServiceAccountIssuers {
		v.endpoint(at("kubernetes.serviceAccountIssuers", i), issuer, []string{"https"}, true)
	}
	unique(v, "kubernetes.serviceAccountIssuers", k.ServiceAccountIssuers, func(issuer string) string { return issuer }, "")
	v.encryption(k)
	switch repository := k.ImageRepository; {
	case repository == "":
	case strings.Contains(repository, "://"):
		v.bad("kubernetes.imageRepository", "an image repository must not have a scheme: "+quote(repository), "remove the scheme and ://")
	case !imageName.MatchString(repository):
		v.bad("kubernetes.imageRepository", "not an image repository: "+quote(repository), "write HOST/PATH without a tag and without a slash at the end")
	}
	if n := k.DNS.Replicas; n < 1 || n > 100 {
		v.bad("kubernetes.dns.replicas", fmt.Sprintf("%d is not between 1 and 100", n), "write 2, or disabled: true to have none")
	}
	for key, want := range map[string]string{"kind": "KubeletConfiguration", "apiVersion": "kubelet.config.k8s.io/v1beta1"} {
		if got, ok := v.config.Kubelet.Config[key]; ok && got != want {
			v.bad("kubelet.config."+key, fmt.Sprintf("want %s, got %v", want, got), "leave it out")
		}
	}
}

// flags checks the names of a component's arguments.
func (v *validator) flags(path string, args map[string]*string) {
	for name, value := range args {
		switch own := join(path, name); {
		case strings.HasPrefix(name, "-"):
			v.badKey(own, "a flag with its dashes: "+quote(name), "write "+strings.TrimLeft(name, "-"))
		case strings.Contains(name, "="):
			v.badKey(own, "a flag with its value: "+quote(name), "write NAME: VALUE")
		case strings.Contains(name, "_"):
			v.badKey(own, "a flag with underscores: "+quote(name), "write "+strings.ReplaceAll(name, "_", "-"))
		case !flagName.MatchString(name):
			v.badKey(own, "not a flag name: "+quote(name), "write its name without dashes, for instance v")
		case value != nil:
			v.singleLine(own, *value)
		}
	}
}
