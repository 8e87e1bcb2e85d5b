package config

import (
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
)

var (
	zoneID    = lazyRegexp(`^Z[A-Z0-9]{2,31}$`)
	imageName = lazyRegexp(`^[a-zA-Z0-9][a-zA-Z0-9.-]*(:[0-9]+)?(/[a-z0-9]+([._-]+[a-z0-9]+)*)*$`)
	imageTag  = lazyRegexp(`^[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}$`)
	digest    = lazyRegexp(`^sha256:[0-9a-f]{64}$`)
)

// location validates the URL of a store or mirror, which must use one of schemes.
func (v *validator) location(path, text string, schemes ...string) {
	want := make([]string, len(schemes))
	for i, s := range schemes {
		want[i] = map[string]string{"s3": "s3://BUCKET/PREFIX", "dir": "dir:///PATH", "https": "https://HOST/PATH", "http": ""}[s]
	}
	remedy := "write " + strings.Join(slices.DeleteFunc(want, func(s string) bool { return s == "" }), " or ")
	u, err := url.Parse(text)
	switch {
	case err != nil:
		v.fail(path, "not a URL: "+quote(text), remedy)
		return
	case !slices.Contains(schemes, u.Scheme):
		v.fail(path, "unknown scheme in "+quote(u.Redacted()), remedy)
		return
	case path == "store" && !strings.HasPrefix(text, u.Scheme): // no node has ever opened such a store
		v.fail(path, "the scheme is not in lower case", remedy)
		return
	case v.rejectURLExtras(path, u):
		return
	}
	p := strings.TrimSuffix(u.Path, "/")
	switch {
	case p != "" && !isCleanAbsolute(p):
		v.fail(path, "the path "+quote(u.Path)+" has empty, . or .. elements", "write it without them")
	case u.Scheme == "dir" && u.Host != "":
		v.fail(path, "dir:// with two slashes names a host", "write dir:///"+truncate(u.Host+u.Path, 100))
	case u.Scheme == "dir" && p == "":
		v.fail(path, "no directory", remedy)
	case u.Scheme == "s3" && (!bucketName.MatchString(u.Host) || strings.Contains(u.Host, "..")):
		v.fail(path, "not a bucket name: "+quote(u.Host), "write 3 to 63 lower-case letters, digits, dots and dashes")
	case u.Scheme == "https" || u.Scheme == "http":
		if !isHost(u.Host) {
			v.fail(path, "no host in "+quote(text), remedy)
		} else if u.Scheme == "http" && v.config.Assets.PublicKey == "" {
			v.warn(path, "http:// without a signed manifest: an on-path attacker can replace every binary", "use https://, or sign the manifest and set assets.publicKey")
		}
	}
}

// rejectURLExtras reports a problem and returns true if u has credentials, a query or a fragment.
func (v *validator) rejectURLExtras(path string, u *url.URL) bool {
	switch {
	case u.User != nil:
		n := len(v.problems)
		v.fail(path, "a URL with a user or a password", "remove it: configuration must not contain secrets")
		for i := n; i < len(v.problems); i++ {
			v.problems[i].source = ""
		}
	case u.RawQuery != "" || u.Fragment != "" || u.ForceQuery:
		v.fail(path, "a URL with a query or a fragment", "remove what follows ? or #")
	default:
		return false
	}
	return true
}

// endpoint validates a service URL: scheme, host, an optional port, and a path only if withPath is set.
func (v *validator) endpoint(path, text string, schemes []string, withPath bool) *url.URL {
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Host == "" || !isHost(u.Host):
		v.fail(path, "not a URL: "+quote(text), "write "+schemes[0]+"://HOST:PORT")
	case !slices.Contains(schemes, u.Scheme):
		v.fail(path, "unknown scheme in "+quote(u.Redacted()), "write "+strings.Join(schemes, ":// or ")+"://")
	case v.rejectURLExtras(path, u):
	case !withPath && u.Path != "" && u.Path != "/":
		v.fail(path, "a URL with a path", "remove "+truncate(u.Path, 60))
	default:
		return u
	}
	return nil
}

// isHost reports whether text is an IP address or a DNS name, with an optional port.
func isHost(text string) bool {
	name := text
	if rest, ok := strings.CutPrefix(text, "["); ok {
		inner, port, ok := strings.Cut(rest, "]")
		a, err := netip.ParseAddr(inner)
		return ok && err == nil && a.Is6() && (port == "" || strings.HasPrefix(port, ":") && isPort(port[1:]))
	}
	if a, err := netip.ParseAddr(text); err == nil {
		return a.Zone() == ""
	}
	if before, port, ok := strings.Cut(text, ":"); ok {
		if !isPort(port) {
			return false
		}
		name = before
	}
	if strings.Trim(name, "0123456789.") == "" { // numeric: an IPv4 address that had a port, or an invalid one
		_, err := netip.ParseAddr(name)
		return err == nil
	}
	return len(validation.IsDNS1123Subdomain(strings.ToLower(name))) == 0
}

func isPort(text string) bool {
	n, err := strconv.Atoi(text)
	return err == nil && n > 0 && n < 65536 && strconv.Itoa(n) == text
}

// image checks a reference: a name with tag or digest.
func (v *validator) image(path, ref string) {
	if ref == "" {
		return
	}
	name, sum, digested := strings.Cut(ref, "@")
	tag := ""
	if i := strings.LastIndexByte(name, ':'); i > strings.LastIndexByte(name, '/') {
		name, tag = name[:i], name[i+1:]
		if !imageTag.MatchString(tag) {
			v.fail(path, "not an image tag: "+quote(tag), "write REPOSITORY/NAME:TAG")
			return
		}
	}
	switch {
	case strings.Contains(ref, "://"):
		v.fail(path, "an image reference must not have a scheme: "+quote(ref), "remove the scheme and ://")
	case !imageName.MatchString(name) || digested && !digest.MatchString(sum):
		v.fail(path, "not an image reference: "+quote(ref), "write REPOSITORY/NAME:TAG or REPOSITORY/NAME@sha256:DIGEST")
	case tag == "" && !digested, tag == "latest" && !digested:
		v.warn(path, "the image is not pinned to a version", "add :TAG or @sha256:DIGEST")
	}
}

// domain validates a DNS name, including the limit of 63 characters per label.
func (v *validator) domain(path, name string) {
	longLabel := slices.ContainsFunc(strings.Split(name, "."), func(label string) bool { return len(label) > 63 })
	if name != "" && (longLabel || len(validation.IsDNS1123Subdomain(name)) > 0) {
		v.fail(path, "not a DNS name: "+quote(name), "write lower-case letters, digits and dashes, in labels of at most 63 characters joined by dots")
	}
}

func isLoopback(name string) bool {
	return name == "localhost" || strings.HasPrefix(name, "127.") || name == "::1"
}

func isAddress(text string) bool {
	_, err := netip.ParseAddr(text)
	return err == nil
}

var ssmParameter = lazyRegexp(`^/[A-Za-z0-9_.-]+(/[A-Za-z0-9_.-]+)*$`)

// valid reports whether the reference has a form that agent/apply/refs supports.
func (r Ref) valid() bool {
	scheme, rest, _ := strings.Cut(string(r), ":")
	switch {
	case scheme == "s3" && strings.HasPrefix(rest, "//"):
		b, key, _ := strings.Cut(rest[2:], "/")
		return bucketName.MatchString(b) && isCleanRelative(key)
	case scheme == "s3":
		return isCleanRelative(rest)
	case scheme == "ssm":
		return ssmParameter.MatchString(rest) && len(rest) <= 1011
	}
	return scheme == "file" && isCleanAbsolute(rest)
}

var bucketName = lazyRegexp(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`)

// isCleanRelative reports whether p is a clean relative path or key that does not escape its base.
func isCleanRelative(p string) bool {
	return p != "" && path.Clean("/"+p) == "/"+p && !strings.ContainsAny(p, "\n\r\x00")
}

// isCleanAbsolute reports whether p is a clean absolute file path.
func isCleanAbsolute(p string) bool {
	return len(p) > 1 && p[0] == '/' && path.Clean(p) == p && !strings.ContainsAny(p, "\n\r\x00")
}
