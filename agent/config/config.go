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
//	sections.go   applies a layer's sections for the node's role and pool
//	yaml_*.go     parse one layer and decode it into Config, recording where each value was set
//	validate*.go  check the merged values: struct tags, URLs, and the small sections that config.go declares
//	section_*.go  declare and check one large section each
//	problem.go    reports each mistake with its line, column and remedy
//
// To add a field: declare it in its section with a comment and validation tags (see validate_structtags.go), and put its default in defaults.go.
// Checks that tags cannot express go in the section's file. Then add a row to docs/config.md (a test enforces this) and a case to testdata.
package config

import (
	"slices"
	"time"
)

// Config is what the operator asked for. The zero value is not valid: see Default.
type Config struct {
	// Cluster is the cluster's name: a DNS label, or labels joined by dots. It may come from tags.
	Cluster string `yaml:"cluster,omitempty"`
	// Environment is free text, exported to units and templates as ENVIRONMENT.
	Environment string `yaml:"environment,omitempty"`
	// Hardening is "cis" for the settings of the CIS Kubernetes Benchmark that can break running workloads.
	Hardening string `yaml:"hardening,omitempty" oneof:"none cis"`
	// FIPS selects approved algorithms in the agent, AWS's FIPS endpoints, and FIPS mode for the components.
	FIPS bool `yaml:"fips,omitempty"`
	// Role names a built-in or store role. It usually comes from the instance's tags, which override this field.
	Role string `yaml:"role,omitempty" is:"role"`
	// Pool selects one of the sections under pools. It usually comes from a group's user-data.
	Pool string `yaml:"pool,omitempty" is:"pool"`

	// Store is the cluster's S3 prefix ("s3://bucket/prefix") or a directory ("dir:///path").
	Store string `yaml:"store,omitempty"`
	// Mirrors hold copies of the store's objects, tried in order before the store: s3://, https://, dir://.
	Mirrors []string `yaml:"mirrors,omitempty"`
	Assets  Assets   `yaml:"assets,omitempty"`
	AWS     AWS      `yaml:"aws,omitempty"`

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

	// Env adds names to /etc/rekindle/env and to `{{ .Env.NAME }}` in templates.
	Env map[string]string `yaml:"env,omitempty" keys:"variable"`
	// Files are written after the role's own and replace those of the same path.
	Files []File `yaml:"files,omitempty"`
	// Patches change objects that the role renders, by path.
	Patches []Patch `yaml:"patches,omitempty"`
	// StaticPods are extra manifests for the kubelet, by file name without ".yaml"; the value is the pod.
	StaticPods map[string]map[string]any `yaml:"staticPods,omitempty" keys:"static pod"`
	Units      []Unit                    `yaml:"units,omitempty"`
	Sysctls    map[string]string         `yaml:"sysctls,omitempty" keys:"sysctl"`
	// Modules are kernel modules loaded at boot, besides the role's.
	Modules []string `yaml:"modules,omitempty" is:"kernel module"`

	Timeouts Timeouts `yaml:"timeouts,omitempty"`
}

// Ref points to a secret or a file that the agent reads when it applies the plan: "s3:path/in/store",
// "s3://bucket/key", "ssm:/parameter" or "file:/path".
type Ref string

// Assets configures how objects are fetched and verified.
type Assets struct {
	// PublicKey is the minisign public key ("RW...") that must have signed the manifest. Empty: no signature needed.
	PublicKey string `yaml:"publicKey,omitempty"`
	// Unverified accepts a store prefix without a manifest. `status` reports this.
	Unverified bool `yaml:"unverified,omitempty"`
	// Parallel is how many requests run at once (1 to 64).
	Parallel int `yaml:"parallel,omitempty" within:"1 64"`
	// ReadTimeout is how long a connection may stall before it is abandoned.
	ReadTimeout time.Duration `yaml:"readTimeout,omitempty" within:"1s 10m"`
}

// Images says which container images `rekindle mirror` gathers, and how nodes get them.
type Images struct {
	// OnDemand makes the agent serve the store's images to containerd. `rekindle mirror` then makes archives only of those that a boot needs.
	OnDemand bool `yaml:"onDemand,omitempty"`
	// Port is where the agent serves them, on loopback. 0 means 3991.
	Port int `yaml:"port,omitempty" within:"0 65535"`
	// Extra are images that no pod in the directory names, such as those that operators start.
	Extra []string `yaml:"extra,omitempty" is:"image"`
	// Skip are images that are not gathered, by name with or without a tag.
	Skip []string `yaml:"skip,omitempty"`
}

// Audit configures what becomes of the API server's audit log.
type Audit struct {
	// Upload makes masters copy it to the store, where it outlives them.
	Upload bool `yaml:"upload,omitempty"`
}

// AWS overrides settings that are otherwise derived from IMDS.
type AWS struct {
	// Region is the region of the store's bucket, if it differs from the node's.
	Region string `yaml:"region,omitempty" is:"region"`
	// Endpoints replace a service's URL, by service name: s3, ec2, autoscaling, sts, ssm, kms, route53, imds.
	Endpoints map[string]string `yaml:"endpoints,omitempty"`
	// PathStyle addresses S3 buckets by path (S3-compatible stores).
	PathStyle bool `yaml:"pathStyle,omitempty"`
}

// Metrics configures where the agent serves metrics.
type Metrics struct {
	// Listen is "address:port"; "off" disables metrics.
	Listen string `yaml:"listen,omitempty"`
}

// Lifecycle configures the integration with the instance's Auto Scaling group.
type Lifecycle struct {
	// LaunchHook is the group's lifecycle hook that the agent completes once the node is ready. Empty: none.
	LaunchHook string `yaml:"launchHook,omitempty" is:"hook"`
	// TerminationHook is the lifecycle hook that the agent completes once the node is drained. Empty: none.
	TerminationHook string `yaml:"terminationHook,omitempty" is:"hook"`
	// Drain is how long draining may take before the instance terminates (1s to 24h).
	Drain time.Duration `yaml:"drain,omitempty" within:"1s 24h"`
	// DrainOnRebalance drains a spot instance as soon as EC2 issues a rebalance recommendation.
	DrainOnRebalance bool `yaml:"drainOnRebalance,omitempty"`
}

// Addresses selects, by tag, pools of addresses from which a node claims an unused one.
type Addresses struct {
	// ElasticIP is a tag of elastic IP addresses, "KEY=VALUE". The node associates one of them with itself. Empty: none.
	ElasticIP string `yaml:"elasticIP,omitempty" is:"tag"`
	// NetworkInterface is a tag of network interfaces, "KEY=VALUE". The node attaches one in its zone and serves on it. Empty: none.
	NetworkInterface string `yaml:"networkInterface,omitempty" is:"tag"`
}

// Health configures what the agent does about an unhealthy node.
type Health struct {
	// Mode is "off", "report", "repair" or "replace". Each mode includes the previous ones.
	Mode string `yaml:"mode,omitempty" oneof:"off report repair replace"`
	// ReplaceAfter is how long a check must fail before the node requests its replacement (10m to 24h).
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

// Timeouts bound the waits of a boot.
type Timeouts struct {
	// Metadata is how long IMDS may take to answer at boot.
	Metadata time.Duration `yaml:"metadata,omitempty" within:"1s 1h"`
	// Role is how long the role's tag may lag the launch.
	Role time.Duration `yaml:"role,omitempty" within:"1s 24h"`
	// Network is how long link, address and default route may take.
	Network time.Duration `yaml:"network,omitempty" within:"1s 1h"`
	// Assets bounds the fetch of everything the role needs.
	Assets time.Duration `yaml:"assets,omitempty" within:"10s 24h"`
	// Etcd bounds the etcd step.
	Etcd time.Duration `yaml:"etcd,omitempty" within:"10s 24h"`
	// Join bounds the wait for a master to sign the node's certificates.
	Join time.Duration `yaml:"join,omitempty" within:"10s 24h"`
	// Turn bounds the wait for the restart lock, which is taken before restarting something that other masters depend on.
	Turn time.Duration `yaml:"turn,omitempty" within:"10s 24h"`
	// Unit bounds the start of one unit, and how long a node may take to become healthy after a restart.
	Unit time.Duration `yaml:"unit,omitempty" within:"1s 1h"`
	// Resync is how often the daemon gathers facts and reapplies the plan.
	Resync time.Duration `yaml:"resync,omitempty" within:"10s 24h"`
}
