// Package roles defines each role: its assets, directories, files and units. Built-in roles are embedded;
// an overlay from the store replaces or adds to them, by path.
//
// To add a role: roles/<name>/role.yaml, its templates under roles/<name>/rootfs at the path where they land, and one
// golden case in agent/plan/testdata.
package roles

import (
	"cmp"
	"embed"
	"io/fs"
	"sync"
)

// Role is a loaded role. Its texts are templates; agent/plan renders them.
type Role struct {
	Name        string
	Description string
	// Extends are all the roles that this one was built on, the most basic first.
	Extends []string
	// Etcd is a template; the node runs members of the configured etcd clusters if it renders "true".
	Etcd string
	// Labels and Taints are registered by the kubelet; the configuration overrides them.
	Labels map[string]string
	Taints []Taint
	Dirs   []Dir
	Assets []Asset
	Files  []File
	// Partials are templates that the others can include, from <role>/partials/*.tmpl.
	Partials []File
	// Authorities lists the node's CA files, and Certs the certificates that it needs.
	Authorities []Authority
	Certs       []Cert
	Units       []Unit // in the order in which they are started
}

// "all:" keeps files whose names begin with a dot or an underscore, which go:embed leaves out otherwise.
//
//go:embed all:base all:common all:etcd all:master all:minion all:loadbalancer
var builtin embed.FS

// Builtin returns the roles that come with the agent.
func Builtin() fs.FS { return builtin }

// BuiltinHas reports whether some built-in role can write the file at this path of a node.
func BuiltinHas(file string) bool {
	names, _ := builtin.ReadDir(".") // it is embedded
	for _, role := range names {
		for _, suffix := range []string{"", ".tmpl"} {
			if info, err := fs.Stat(builtin, role.Name()+"/rootfs"+file+suffix); err == nil && !info.IsDir() {
				return true
			}
		}
	}
	return false
}

// BuiltinHasAsset reports whether some built-in role can place or unpack an asset at this path of a node.
func BuiltinHasAsset(path string) bool { return builtinAssetPaths()[path] }

var builtinAssetPaths = sync.OnceValue(func() map[string]bool {
	paths := map[string]bool{}
	names, _ := builtin.ReadDir(".") // it is embedded, and tests load each role
	for _, role := range names {
		m, _, _ := layer{"roles", builtin}.manifest(role.Name())
		for _, node := range m.Assets {
			var asset Asset
			_ = node.Decode(&asset)
			paths[asset.Path] = true
		}
	}
	return paths
})

// Taint is registered by the kubelet with the node.
type Taint struct {
	Key    string `yaml:"key"`
	Value  string `yaml:"value,omitempty"`
	Effect string `yaml:"effect"`
}

// Dir is a directory of a role.
type Dir struct {
	Path string `yaml:"path"`
	Mode string `yaml:"mode,omitempty"` // default 0755
	When string `yaml:"when,omitempty"` // a template; the entry applies only if it renders "true"
}

// Asset is an object of the store.
type Asset struct {
	// Name distinguishes assets that unpack into one directory; it defaults to Path.
	Name string `yaml:"name,omitempty"`
	// Object is a template. With a "*" in its last element it stands for all objects of the manifest that match, and
	// Path is the directory that receives them.
	Object string `yaml:"object"`
	Path   string `yaml:"path"`
	Mode   string `yaml:"mode,omitempty"` // default 0755 for files
	Unpack bool   `yaml:"unpack,omitempty"`
	// Shared lets other programs replace the unpacked files. The agent restores them only if one is missing.
	Shared bool `yaml:"shared,omitempty"`
	// Optional leaves the asset out when the manifest does not list it.
	Optional bool   `yaml:"optional,omitempty"`
	When     string `yaml:"when,omitempty"`
}

// Key returns the name by which an overlay refers to the asset.
func (a Asset) Key() string { return cmp.Or(a.Name, a.Path) }

// The syntaxes of a file.
const (
	Template = "template" // text/template, the default for a file whose name ends in .tmpl
	Percent  = "percent"  // %%NAME%%, the older form
	Plain    = "plain"    // copied as it is, the default for any other file
)

// File is a template and its attributes.
type File struct {
	Path   string `yaml:"path"`
	Mode   string `yaml:"mode,omitempty"` // default 0644
	Syntax string `yaml:"syntax,omitempty"`
	When   string `yaml:"when,omitempty"`
	// Inputs are glob templates, matched against the paths of the plan's files, assets, CAs and certificates. The digest of the
	// matches replaces "@inputs@" in the text.
	Inputs []string `yaml:"inputs,omitempty"`
	// Exclusive is the unit that restarts something when the file changes: while it runs, one node at a time changes it.
	Exclusive string `yaml:"exclusive,omitempty"`
	Text      string `yaml:"-"`
	// Source is where the text was read: "roles/master/rootfs/..." or "overlay/master/rootfs/...", for messages.
	Source string `yaml:"-"`
}

// Authority is one of the cluster's CAs: kubernetes, etcd, front-proxy or service-account.
type Authority struct {
	Name string `yaml:"name"`
	Path string `yaml:"path"`          // the certificates to trust; for service-account, the public keys
	Key  string `yaml:"key,omitempty"` // the private key, on nodes that sign
	// Signer is the path for just the signing certificate, for programs that do not accept a bundle.
	Signer string `yaml:"signer,omitempty"`
	When   string `yaml:"when,omitempty"`
}

// Cert is a certificate with its key. CommonName, Organizations, Names, Kubeconfig and When are templates. If the role holds the CA key,
// the node signs the certificate itself. Otherwise it sends a master the request that Join names.
type Cert struct {
	Path          string   `yaml:"path"`
	Key           string   `yaml:"key,omitempty"` // empty: stored in Path
	Authority     string   `yaml:"authority"`
	CommonName    string   `yaml:"commonName"`
	Organizations []string `yaml:"organizations,omitempty"`
	// Names are DNS names and IP addresses; one template may render several, separated by commas.
	Names  []string `yaml:"names,omitempty"`
	Usages []string `yaml:"usages"` // client, server
	Join   string   `yaml:"join,omitempty"`
	// Kubeconfig is an API server URL. If set, Path is a kubeconfig that embeds the certificate, key and CA.
	Kubeconfig string `yaml:"kubeconfig,omitempty"`
	When       string `yaml:"when,omitempty"`
}

// Unit is a unit of a role.
type Unit struct {
	Name   string   `yaml:"name"`
	State  string   `yaml:"state,omitempty"` // default started
	Enable bool     `yaml:"enable,omitempty"`
	Inputs []string `yaml:"inputs,omitempty"` // templates of globs, as for a File
	Reload bool     `yaml:"reload,omitempty"`
	// Exclusive lets only one node in the cluster restart the unit at a time.
	Exclusive bool `yaml:"exclusive,omitempty"`
	// Before names the unit that this one starts before. By default it starts after all units defined so far.
	Before string `yaml:"before,omitempty"`
	When   string `yaml:"when,omitempty"`
}
