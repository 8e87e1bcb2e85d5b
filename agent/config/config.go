// Package config turns user-data and the other layers into one Config: what the operator asked for.
//
// Each layer overrides the previous one: built-in defaults, /etc/rekindle/*.yaml (AMI), the store's cluster.yaml, user-data,
// and the role that the instance's tags name. Decoding is strict and reports every mistake at once.
//
// A Config holds references to secrets (Ref), never secrets; secret_test.go enforces it.
//
// The files, in the order in which input passes through them:
//
//	userdata*.go  split user-data into layers: gzip and base64, MIME multipart, KEY=VALUE lines
//	load.go       merges the layers over defaults.go
//	layering.go   adds lists up across layers, and warns of a published value that a later layer replaces
//	sections.go   applies a layer's sections for the node's role and pool
//	yaml_*.go     parse one layer and decode it into Config, recording where each value was set
//	validate*.go  check the merged values: struct tags, URLs, and the small sections that config.go declares
//	section_*.go  declare and check one large section each
//	problem.go    reports each mistake with its line, column and remedy
//
// To add a field: declare it in its section with a comment and validation tags (see validate_structtags.go), and put its default in defaults.go.
// Checks that tags cannot express go in the section's file. Then add a case to testdata, and run `make golden`.
// It copies the comment's first paragraph to docs/reference/fields.md and the schema, so write it for operators: use YAML names,
// and leave out what the tags and defaults.go say.
package config

import (
	"slices"
	"time"
)

// Config is what the operator asked for. The zero value is not valid: see Default.
type Config struct {
	// Cluster is the cluster's name, a DNS name of at most 200 characters such as `prod.example`. It is required unless the
	// instance's tags name the cluster.
	Cluster string `yaml:"cluster,omitempty"`
	// Environment is one line of free text, at most 256 bytes. Units and templates get it as `ENVIRONMENT`.
	Environment string `yaml:"environment,omitempty"`
	// Hardening selects extra hardening. `cis` adds the settings of the CIS Kubernetes Benchmark that can break running
	// workloads. See docs/reference/compliance.md.
	Hardening string `yaml:"hardening,omitempty" oneof:"none cis"`
	// FIPS selects approved algorithms in the agent, AWS's FIPS endpoints, and FIPS mode for the components.
	// See docs/guides/fips.md.
	FIPS bool `yaml:"fips,omitempty"`
	// Role is the node's role: `master`, `minion`, `loadbalancer`, `etcd`, or a role in the store. It usually comes from the
	// tag `rekindle:role`, which overrides this field.
	Role string `yaml:"role,omitempty" is:"role"`
	// Pool selects the node's section under `pools`, such as `gpu`. It usually comes from a group's user-data.
	Pool string `yaml:"pool,omitempty" is:"pool"`

	// Store is the cluster's S3 prefix, `s3://BUCKET/PREFIX`, or a directory, `dir:///PATH`. Required.
	Store string `yaml:"store,omitempty"`
	// Mirrors are places with copies of the store's objects, tried in order before the store: `s3://`, `https://`, `dir://`
	// or `http://`. The last causes a warning unless the manifest is signed. The store says what is published: a mirror's
	// manifest counts only while the store has none, or for a boot during an outage.
	Mirrors []string `yaml:"mirrors,omitempty"`
	Assets  Assets   `yaml:"assets,omitempty"`
	AWS     AWS      `yaml:"aws,omitempty"`
	Proxy   Proxy    `yaml:"proxy,omitempty"`

	Kubernetes Kubernetes `yaml:"kubernetes,omitempty"`
	Node       Node       `yaml:"node,omitempty"`
	Kubelet    Kubelet    `yaml:"kubelet,omitempty"`
	Containerd Containerd `yaml:"containerd,omitempty"`
	Etcd       Etcd       `yaml:"etcd,omitempty"`
	Network    Network    `yaml:"network,omitempty"`
	Discovery  Discovery  `yaml:"discovery,omitempty"`
	APIProxy   APIProxy   `yaml:"apiProxy,omitempty"`
	PKI        PKI        `yaml:"pki,omitempty"`
	Join       Join       `yaml:"join,omitempty"`
	Access     Access     `yaml:"access,omitempty"`
	Metrics    Metrics    `yaml:"metrics,omitempty"`
	Rollout    Rollout    `yaml:"rollout,omitempty"`
	Lifecycle  Lifecycle  `yaml:"lifecycle,omitempty"`
	Addresses  Addresses  `yaml:"addresses,omitempty"`
	Volumes    Volumes    `yaml:"volumes,omitempty"`
	Health     Health     `yaml:"health,omitempty"`
	Images     Images     `yaml:"images,omitempty"`
	Audit      Audit      `yaml:"audit,omitempty"`

	// Env adds variables of one line each to `/etc/rekindle/env`, and to templates as `{{ .Env.NAME }}`. For a proxy, prefer
	// `proxy`. With `HTTPS_PROXY` here, the agent adds the names and networks of the cluster and of the VPC to `NO_PROXY`.
	Env map[string]string `yaml:"env,omitempty" keys:"variable"`
	// Files are your own files, written after the role's. A file with the same path replaces the role's.
	Files []File `yaml:"files,omitempty"`
	// Patches are changes to YAML files that the role renders.
	Patches []Patch `yaml:"patches,omitempty"`
	// StaticPods are additional pods for the kubelet, by file name without `.yaml`. Each begins with `apiVersion: v1` and
	// `kind: Pod`.
	StaticPods map[string]map[string]any `yaml:"staticPods,omitempty" keys:"static pod"`
	// Units are additional systemd units.
	Units []Unit `yaml:"units,omitempty"`
	// Sysctls are kernel parameters, such as `vm.max_map_count: 262144`.
	Sysctls map[string]string `yaml:"sysctls,omitempty" keys:"sysctl"`
	// Modules are kernel modules loaded at boot, besides the role's.
	Modules []string `yaml:"modules,omitempty" is:"kernel module"`

	Timeouts Timeouts `yaml:"timeouts,omitempty"`
}

// Ref points to a secret or a file that the agent reads when it applies the plan: "s3:path/in/store",
// "s3://bucket/key", "ssm:/parameter" or "file:/path".
type Ref string

// Assets configures how nodes fetch and verify the store's objects.
type Assets struct {
	// PublicKey is the minisign public key that must have signed the manifest: 56 characters that begin with `RW`. Without a
	// key, signatures are not checked. See docs/guides/sign.md.
	PublicKey string `yaml:"publicKey,omitempty"`
	// Unverified accepts a store without a manifest, and `rekindle status` warns of it. It cannot be combined with
	// `publicKey`.
	Unverified bool `yaml:"unverified,omitempty"`
	// Parallel is how many requests run at once.
	Parallel int `yaml:"parallel,omitempty" within:"1 64"`
	// ReadTimeout is how long a connection may stay silent. A lower value detects a broken source sooner, but also aborts
	// slow ones.
	ReadTimeout time.Duration `yaml:"readTimeout,omitempty" within:"1s 10m"`
}

// Images says which container images `rekindle mirror` gathers, and how nodes get them.
type Images struct {
	// OnDemand makes the agent serve the store's images to containerd. `rekindle mirror` then makes archives only of those
	// that a boot needs. See docs/guides/registry.md.
	OnDemand bool `yaml:"onDemand,omitempty"`
	// Port is the port on loopback where the agent serves the images. When absent or 0, it is 3991.
	Port int `yaml:"port,omitempty" within:"0 65535"`
	// Extra are further images to gather that no pod in the directory names, such as those that a Kubernetes operator
	// starts.
	Extra []string `yaml:"extra,omitempty" is:"image"`
	// Skip are images to leave out, by name with or without a tag.
	Skip []string `yaml:"skip,omitempty"`
}

// Audit configures what becomes of the API server's audit log. See docs/guides/audit.md.
type Audit struct {
	// Upload makes masters copy the audit log to the store, where it outlives them.
	Upload bool `yaml:"upload,omitempty"`
	// KMSKey is the KMS key that encrypts the uploaded log, written like `pki.kmsKey`.
	KMSKey string `yaml:"kmsKey,omitempty" is:"KMS key"`
	// LockDays is for how many days S3 Object Lock protects each uploaded object, in compliance mode. Nobody can shorten that time. The
	// bucket needs Object Lock, or the uploads fail.
	LockDays int `yaml:"lockDays,omitempty" within:"0 3660"`
}

// AWS overrides settings that otherwise come from instance metadata, in every partition.
type AWS struct {
	// Region is the region of the store's bucket, such as `cn-northwest-1`, if it differs from the node's.
	Region string `yaml:"region,omitempty" is:"region"`
	// Endpoints are URLs to use instead of AWS's own, by service: `s3`, `ec2`, `autoscaling`, `sts`, `ssm`, `kms`, `route53`
	// or `imds`. The agent takes them from the image and user-data, not from `cluster.yaml`.
	Endpoints map[string]string `yaml:"endpoints,omitempty"`
	// PathStyle puts the bucket in the URL's path instead of its host name, for S3-compatible stores. The agent does not take it from
	// `cluster.yaml`.
	PathStyle bool `yaml:"pathStyle,omitempty"`
}

// Metrics configures where the agent serves metrics. See docs/reference/metrics.md.
type Metrics struct {
	// Listen is the address and port for HTTP. Write `0.0.0.0:3989` for every address, or `off` for none.
	Listen string `yaml:"listen,omitempty"`
}

// Lifecycle configures how the agent works with the instance's Auto Scaling group. See docs/explanations/nodes.md.
type Lifecycle struct {
	// LaunchHook is the name of the group's launch lifecycle hook. The agent completes it when the node is ready, and
	// abandons it if the user-data cannot be used.
	LaunchHook string `yaml:"launchHook,omitempty" is:"hook"`
	// TerminationHook is the name of the group's termination lifecycle hook. The agent completes it when the node is
	// drained.
	TerminationHook string `yaml:"terminationHook,omitempty" is:"hook"`
	// Drain is how long the pods may take to move to other nodes. A spot interruption ends the instance sooner.
	Drain time.Duration `yaml:"drain,omitempty" within:"1s 24h"`
	// DrainOnRebalance drains a spot instance as soon as EC2 issues a rebalance recommendation.
	DrainOnRebalance bool `yaml:"drainOnRebalance,omitempty"`
}

// Addresses gives nodes fixed addresses, which they find by tag. See docs/guides/addresses.md.
type Addresses struct {
	// ElasticIP is a tag of elastic IP addresses as `KEY=VALUE`, such as `rekindle:address=ingress`. The node takes a free
	// one.
	ElasticIP string `yaml:"elasticIP,omitempty" is:"tag"`
	// NetworkInterface is a tag of network interfaces as `KEY=VALUE`, such as `rekindle:interface=master`. The node attaches
	// a free one in its zone, and serves on it.
	NetworkInterface string `yaml:"networkInterface,omitempty" is:"tag"`
}

// Health configures what the agent does about an unhealthy node. See docs/explanations/health.md.
type Health struct {
	// Mode is how far the agent goes. With `off` it runs no checks. With `report`, failing checks show in `rekindle status`
	// and in the Node. With `repair` it also restarts a kubelet or containerd that does not answer, resets a machine that
	// hangs, and terminates an instance that Auto Scaling is already removing, if that instance no longer answers.
	// With `replace`, the Auto Scaling group also replaces a node that stays
	// unhealthy or silent.
	Mode string `yaml:"mode,omitempty" oneof:"off report repair replace"`
	// ReplaceAfter is how long a check must fail, or a node be silent, before it is replaced, 10m to 24h.
	ReplaceAfter time.Duration `yaml:"replaceAfter,omitempty"`
}

// shortestReplaceAfter is the lower limit of health.replaceAfter. With less, a short outage could replace nodes. It is a variable because
// `make test-sick` links an agent with a limit of one minute.
var shortestReplaceAfter = "10m"

// Values of health.mode. Each mode includes the previous ones.
const (
	HealthOff     = "off"
	HealthReport  = "report"  // failing checks show in the status and in the Node
	HealthRepair  = "repair"  // unresponsive units are restarted
	HealthReplace = "replace" // the Auto Scaling group replaces the instance if restarts do not help
)

var healthModes = []string{HealthOff, HealthReport, HealthRepair, HealthReplace}

// Does reports whether the configured mode includes mode.
func (h Health) Does(mode string) bool {
	return slices.Index(healthModes, h.Mode) >= slices.Index(healthModes, mode)
}

// Timeouts are the limits of the agent's waits.
type Timeouts struct {
	// Metadata is how long to wait for instance metadata at boot.
	Metadata time.Duration `yaml:"metadata,omitempty" within:"1s 1h"`
	// Role is how long to wait for the tag that names the role.
	Role time.Duration `yaml:"role,omitempty" within:"1s 24h"`
	// Network is how long to wait for a link, an address and a default route.
	Network time.Duration `yaml:"network,omitempty" within:"1s 1h"`
	// Assets is how long it may take to fetch everything that the role needs.
	Assets time.Duration `yaml:"assets,omitempty" within:"10s 24h"`
	// Etcd is how long etcd may take to start, join or be restored.
	Etcd time.Duration `yaml:"etcd,omitempty" within:"10s 24h"`
	// Join is how long to wait for a master to sign the node's certificates.
	Join time.Duration `yaml:"join,omitempty" within:"10s 24h"`
	// Turn is how long `rekindle run --once` on a master waits until the other masters are healthy and none of them is
	// restarting the same component. The daemon retries instead. Other nodes wait this long for a master to answer.
	Turn time.Duration `yaml:"turn,omitempty" within:"10s 24h"`
	// Unit is how long one unit may take to start, and how long a node may stay unhealthy after a change before it goes
	// back.
	Unit time.Duration `yaml:"unit,omitempty" within:"1s 1h"`
	// Resync is how often the agent repairs drift and checks the store. A shorter interval detects drift and changes sooner,
	// but makes more requests. After a failure the agent tries again in 15 seconds, and then at growing intervals.
	Resync time.Duration `yaml:"resync,omitempty" within:"10s 24h"`
}
