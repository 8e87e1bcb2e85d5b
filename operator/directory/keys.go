package directory

import (
	"bytes"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"rekindle/agent/config"
	"rekindle/agent/controlplane/addons"
	"rekindle/agent/controlplane/addons/objects"
	"rekindle/agent/images/catalog"
)

// maxKeyFile is the size up to which a file is searched for keys, in bytes. Programs and images are larger, and some contain test keys.
const maxKeyFile = 1 << 20

// privateKey matches a key in PEM with its body, a minisign secret key, and a kubeconfig's embedded key.
var privateKey = regexp.MustCompile(`-----BEGIN [A-Z0-9 ]*PRIVATE KEY( BLOCK)?-----(\s|\\[nr]|[A-Za-z-]+: [^\n]*)*[A-Za-z0-9+/]{40}` +
	`|RW(RTY0Iy|QAAEIy)[A-Za-z0-9+/]{100}|client-key-data"?: *"?[A-Za-z0-9+/]{40}`)

// screen leaves a file out if it has a private key, since every node can read what is published. A role's file cannot simply be left
// out, so it is an error. Add-ons may have keys in their Secrets: only masters can read them.
func (d *Directory) screen(f peeked, signingKeys []fs.FileInfo) {
	name := f.name
	switch {
	case slices.ContainsFunc(signingKeys, func(key fs.FileInfo) bool { return os.SameFile(f.info, key) }):
	case strings.HasPrefix(name, catalog.Blobs): // an image would be broken without it
		return
	case name == ClusterFile, isBelow(name, addons.StoreDir) && objects.IsManifest(name), !d.hasKey(f):
		return
	case isBelow(name, RolesDir):
		d.ExposesKey = true
		d.report(name, config.Problem{Message: "contains a private key, and every node could read it",
			Remedy: "put it into SSM, and name it in cluster.yaml with files[].from"})
		return
	}
	d.omitted[name] = true
	d.report(name, config.Problem{Message: "is a private key, so it is not published", Remedy: "keep it outside of this directory", Warning: true})
}

func (d *Directory) hasKey(f peeked) bool {
	if slices.Contains([]string{".p12", ".pfx"}, strings.ToLower(path.Ext(f.name))) {
		data, err := d.readFile(f.name)
		return err != nil || !isTrustStore(string(data))
	}

	has := func(hint string) bool { return bytes.Contains(f.head, []byte(hint)) } // the expression is slow
	return f.isWhole() && slices.ContainsFunc([]string{"PRIVATE KEY", "RWRTY0Iy", "RWQAAEIy", "client-key-data"}, has) && privateKey.Match(f.head)
}

// Object identifiers in DER, without their last number (RFC 7292).
const (
	pkcs7Content = "\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07"
	pkcs12Bag    = "\x06\x0b\x2a\x86\x48\x86\xf7\x0d\x01\x0c\x0a\x01"
)

// isTrustStore reports whether a file is PKCS #12 without a bag for a plain key, a shrouded key or a secret. OpenSSL and keytool encrypt
// a key within its bag, so the bag's type shows without the password.
func isTrustStore(data string) bool {
	has := func(bag string) bool { return strings.Contains(data, pkcs12Bag+bag) }
	return strings.Contains(data, pkcs7Content) && !slices.ContainsFunc([]string{"\x01", "\x02", "\x05"}, has)
}
