package config

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/validation"

	"rekindle/internal/secret"
)

// stringFormat describes one kind of string value.
type stringFormat struct {
	matches      func(text string) bool
	name, remedy string // for messages
}

// stringFormats holds the formats that the `is` and `keys` tags can name. Images and KMS keys are handled separately.
var stringFormats = map[string]stringFormat{
	"role": {func(text string) bool { return len(validation.IsDNS1123Label(text)) == 0 }, "a role name",
		"write lower-case letters, digits and dashes: master, minion, loadbalancer, etcd, or the name of a role in the store"},
	"pool": {func(text string) bool { return len(validation.IsDNS1123Label(text)) == 0 }, "a pool name",
		"write lower-case letters, digits and dashes"},
	"admission plugin": {lazyRegexp(`^[A-Z][A-Za-z0-9]*$`).MatchString, "an admission plugin",
		"write one name in each item, for instance AlwaysPullImages"},
	"region": {lazyRegexp(`^[a-z]{2,5}(-[a-z]+)+-[0-9]{1,2}$`).MatchString, "a region",
		"write it like cn-north-1, or leave it out: instance metadata has it"},
	// The names that PutLifecycleHook accepts.
	"hook": {lazyRegexp(`^[A-Za-z0-9/_-]{1,255}$`).MatchString, "a lifecycle hook name",
		"write the name as the Auto Scaling group has it: letters, digits, dashes, underscores and slashes"},
	// KEY=VALUE, limited to the characters that all AWS services allow. This excludes EC2 filter wildcards.
	"tag": {lazyRegexp(`^[\pL\pN +._:/@-]{1,128}=[\pL\pN +.=_:/@-]{1,256}$`).MatchString, "a tag",
		"write KEY=VALUE, such as rekindle:address=ingress"},
	"zone": {func(text string) bool { return len(validation.IsDNS1123Subdomain(strings.TrimSuffix(text, "."))) == 0 }, "a zone name",
		"write it like internal.example.com"},
	"mode":          {lazyRegexp(`^0?[0-7]{3,4}$`).MatchString, "a mode", `write it in octal, for instance "0644"`},
	"kernel module": {lazyRegexp(`^[A-Za-z0-9][A-Za-z0-9_-]*$`).MatchString, "a kernel module", "write its name without path and .ko"},
	"unit": {func(text string) bool { return len(text) <= 255 && unitName.MatchString(text) }, "a unit name",
		"write it with its suffix: .service, .socket, .timer, .mount, .path, .target or .slice"},

	"feature gate": {lazyRegexp(`^[A-Z][A-Za-z0-9]*$`).MatchString, "a feature gate",
		"write its name as in Kubernetes' documentation, for instance AllAlpha"},
	"variable": {lazyRegexp(`^[A-Za-z_][A-Za-z0-9_]*$`).MatchString, "a variable name",
		"write letters, digits and underscores, not beginning with a digit"},
	"flag": {flagName.MatchString, "a flag name", "write its name without dashes in front, for instance oidc-required-claim"},
	"runtime": {func(text string) bool { return len(validation.IsDNS1123Label(text)) == 0 }, "a runtime name",
		"write lower-case letters, digits and dashes, as in the RuntimeClass's handler"},
	"drop-in": {lazyRegexp(`^[A-Za-z0-9_][A-Za-z0-9_.@-]*\.conf$`).MatchString, "a drop-in name", "write it like 10-limits.conf"},
	"sysctl":  {lazyRegexp(`^[a-z0-9_-]+([./][A-Za-z0-9_*:-]+)+$`).MatchString, "a sysctl", "write it like net.ipv4.ip_forward"},
	"static pod": {func(text string) bool { return len(validation.IsDNS1123Subdomain(text)) == 0 }, "a file name",
		"write lower-case letters, digits, dashes and dots, without .yaml"},
}

// value validates a value according to its type and struct tags:
//
//	within:"10m 24h"  a duration, or a number, has these limits
//	oneof:"auto off"  a string is one of these values
//	is:"region"       a string has this format
//	keys:"sysctl"     the keys of a mapping have this format
//
// Strings may be empty, except in lists. A secret is reported in any field, without showing its line.
func (v *validator) value(path string, value reflect.Value, tag reflect.StructTag) {
	if limits := tag.Get("within"); limits != "" {
		v.within(path, value, limits)
	}
	switch x := value.Interface().(type) {
	case map[string]*string:
		v.flags(path, x)
	case Ref:
		if x != "" && secret.KeyIn(string(x)) == "" && !x.valid() {
			v.fail(path, "not a reference: "+quote(string(x)), "write s3:path/in/store, s3://bucket/key, ssm:/parameter or file:/path")
		}
	}
	if kind, ok := stringFormats[tag.Get("keys")]; ok && value.Kind() == reflect.Map {
		for _, key := range value.MapKeys() {
			if name := key.String(); !kind.matches(name) {
				v.failKey(childPath(path, name), "not "+kind.name+": "+quote(name), kind.remedy)
			}
		}
	}
	if value.Kind() == reflect.String && (value.String() != "" || strings.HasSuffix(path, "]")) {
		v.text(path, value.String(), tag)
	}
}

func (v *validator) text(path, text string, tag reflect.StructTag) {
	if what := secret.KeyIn(text); what != "" {
		v.fail(path, "contains "+what, "user-data and the store's cluster.yaml must not contain secrets: put it in SSM or the store and point to it with `from:`")
	}
	if words := strings.Fields(tag.Get("oneof")); len(words) > 0 {
		v.oneOf(path, text, words)
	}
	switch kind := tag.Get("is"); kind {
	case "":
	case "image":
		v.image(path, text)
	case "KMS key":
		v.kmsKey(path, text)
	default:
		if !stringFormats[kind].matches(text) {
			v.fail(path, "not "+stringFormats[kind].name+": "+quote(text), stringFormats[kind].remedy)
		}
	}
}

func (v *validator) oneOf(path, value string, choices []string) {
	if slices.Contains(choices, value) {
		return
	}
	remedy := "write " + strings.Join(choices, " or ")
	for _, c := range choices {
		if strings.EqualFold(c, value) || EditDistance(c, value) < 3 {
			remedy = "did you mean " + c + "?"
		}
	}
	v.fail(path, "unknown value "+quote(value), remedy)
}

// within checks that value is in range. Malformed limits reject every value, including the default.
func (v *validator) within(path string, value reflect.Value, limits string) {
	low, high, _ := strings.Cut(limits, " ")
	if d, ok := value.Interface().(time.Duration); ok {
		minimum, _ := time.ParseDuration(low)
		maximum, _ := time.ParseDuration(high)
		unset := d == 0 && !v.isSet(path) // its default depends on other settings
		if !unset && (d < minimum || d > maximum) {
			v.fail(path, fmt.Sprintf("%s is out of range", d), fmt.Sprintf("write a duration from %s to %s", minimum, maximum))
		}
		return
	}
	minimum, _ := strconv.ParseInt(low, 10, 64)
	maximum, _ := strconv.ParseInt(high, 10, 64)
	if n := value.Int(); n < minimum || n > maximum {
		v.fail(path, fmt.Sprintf("%d is out of range", n), fmt.Sprintf("write %d to %d", minimum, maximum))
	}
}
