package config

import (
	"fmt"
	"net"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"aead.dev/minisign"

	"rekindle/internal/secret"
)

// validator checks the values after all layers are merged. Missing values are not errors here: see Complete.
type validator struct {
	config         *Config
	origins        map[string]origin
	decodeProblems Problems // from the decoder; follow-on problems are suppressed
	problems       Problems
}

func (v *validator) all() {
	walk(reflect.ValueOf(*v.config), "", "", v.value)
	v.general()
	v.assets()
	v.aws()
	v.proxy()
	v.kubernetes()
	v.networks()
	v.node()
	v.containerd()
	v.etcd()
	v.discovery()
	v.pki()
	v.join()
	v.access()
	v.metrics()
	v.within("health.replaceAfter", reflect.ValueOf(v.config.Health.ReplaceAfter), shortestReplaceAfter+" 24h")
	v.window()
	v.volumes()
	v.files()
	v.units()
}

func (v *validator) fail(path, message, remedy string) {
	v.add(path, false, Problem{Message: message, Remedy: remedy})
}

func (v *validator) warn(path, message, remedy string) {
	v.add(path, false, Problem{Message: message, Remedy: remedy, Warning: true})
}

// failKey is like fail, but points at the key instead of the value.
func (v *validator) failKey(path, message, remedy string) {
	v.add(path, true, Problem{Message: message, Remedy: remedy})
}

func (v *validator) add(path string, key bool, p Problem) {
	for _, d := range v.decodeProblems {
		if d.Path != "" && !d.Warning && (d.Path == path || isUnder(path, d.Path) || isUnder(d.Path, path)) {
			return
		}
	}
	p.Path = path
	// If no layer set the value, use the position of the nearest parent that was set.
	for at := path; at != ""; at = parentPath(at) {
		if o, ok := v.origins[at]; ok {
			line, column := o.line, o.column
			if key && at == path {
				line, column = o.keyLine, o.keyColumn
			}
			v.problems = append(v.problems, o.source.at(line, column, p))
			return
		}
	}
	p.File = "defaults"
	v.problems = append(v.problems, p)
}

func (v *validator) isSet(path string) bool {
	_, ok := v.origins[path]
	return ok
}

// unique reports duplicates in a list of strings.
func (v *validator) unique(list string, items []string) {
	uniqueBy(v, list, items, func(item string) string { return item }, "")
}

// uniqueBy reports items with duplicate keys, at their field. Empty keys are left to other checks.
func uniqueBy[T any](v *validator, list string, items []T, key func(T) string, field string) {
	first := map[string]int{}
	for i, item := range items {
		k := key(item)
		if k == "" {
			continue
		}
		if j, duplicate := first[k]; duplicate {
			v.fail(itemPath(list, i)+field, quote(k)+" is in the list twice, first as item "+fmt.Sprint(j), "keep one of them")
			continue
		}
		first[k] = i
	}
}

// singleLine checks that value fits on one line of an environment file or a command line.
func (v *validator) singleLine(path, value string) bool {
	if strings.ContainsAny(value, "\n\r") {
		v.fail(path, "more than one line", "write one line")
		return false
	}
	if strings.Contains(value, "\x00") {
		v.fail(path, "contains a NUL byte", `leave out \0`)
		return false
	}
	return true
}

func (v *validator) general() {
	c := v.config
	v.domain("cluster", c.Cluster)
	if len(c.Cluster) > 200 {
		v.fail("cluster", "longer than 200 characters", "the names of its API servers must still fit into DNS")
	}
	if v.singleLine("environment", c.Environment) && len(c.Environment) > 256 {
		v.fail("environment", "longer than 256 bytes", "write a short name")
	}
	if c.Store != "" {
		v.location("store", c.Store, "s3", "dir")
	}
	for i, m := range c.Mirrors {
		v.location(itemPath("mirrors", i), m, "s3", "https", "http", "dir")
	}
	uniqueBy(v, "mirrors", c.Mirrors, func(m string) string { return strings.TrimRight(m, "/") }, "")
	for name, value := range c.Env {
		v.singleLine(childPath("env", name), value)
		if value != "" && secret.IsVariable(name) {
			v.warn(childPath("env", name), "the name suggests a secret, and everyone on the node can read the environment",
				"write a file with `from:` instead")
		}
	}
}

func (v *validator) assets() {
	a := v.config.Assets
	if a.PublicKey == "" || secret.KeyIn(a.PublicKey) != "" {
		return
	}
	var key minisign.PublicKey
	if err := key.UnmarshalText([]byte(a.PublicKey)); err != nil || strings.ContainsAny(a.PublicKey, "\n ") {
		v.fail("assets.publicKey", "not a minisign public key: "+quote(a.PublicKey), "write the second line of minisign.pub, 56 characters that begin with RW")
	}
	if a.Unverified {
		v.fail("assets.unverified", "unverified and publicKey are mutually exclusive", "remove one of them")
	}
}

// awsServices lists the AWS services whose endpoints can be overridden.
var awsServices = []string{"s3", "ec2", "autoscaling", "sts", "ssm", "kms", "route53", "imds"}

func (v *validator) aws() {
	for name, text := range v.config.AWS.Endpoints {
		path := childPath("aws.endpoints", name)
		if !slices.Contains(awsServices, name) {
			v.failKey(path, "unknown service "+quote(name), "the services are "+strings.Join(awsServices, ", "))
			continue
		}
		u := v.endpoint(path, text, []string{"https", "http"}, true)
		if u != nil && u.Scheme == "http" && name != "imds" && !isLoopback(u.Hostname()) {
			v.warn(path, "http:// leaves responses unprotected in transit", "use https://")
		}
		v.beforeTheStore(path)
	}
	if v.config.AWS.PathStyle {
		v.beforeTheStore("aws.pathStyle")
	}
}

// beforeTheStore warns of a setting in cluster.yaml that the agent needs earlier.
func (v *validator) beforeTheStore(path string) {
	if v.isSet(path) && v.origins[path].source.isPublished() {
		v.warn(path, "the agent ignores it in cluster.yaml, because it connects to AWS before it reads the store",
			"set it in user-data, or in the image's /etc/rekindle")
	}
}

func (v *validator) metrics() {
	const remedy = "write ADDRESS:PORT, for instance 127.0.0.1:3989, or off"
	listen := v.config.Metrics.Listen
	if listen == "off" {
		return
	}
	name, port, err := net.SplitHostPort(listen)
	switch {
	case err != nil || !isPort(port):
		v.fail("metrics.listen", "not an address with a port: "+quote(listen), remedy)
	case name == "":
		v.fail("metrics.listen", "no address in "+quote(listen), "write 0.0.0.0:"+port+" or [::]:"+port+" for every address of the node")
	case name != "localhost" && !isAddress(name):
		v.fail("metrics.listen", "not an IP address: "+quote(name), remedy)
	case port == strconv.Itoa(v.config.Join.Port):
		v.fail("metrics.listen", "port "+port+" is already used by join.port", "choose another one")
	}
}
