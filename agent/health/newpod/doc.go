// Package newpod finds out whether the node can start pods. Running pods survive a broken runtime or network plugin, so only a new
// pod shows such a fault.
//
// The Prober starts two pods directly in the container runtime, and stops them at once. The first is on the host's network, and needs
// no API server. The second is on the pod network, and connects to the Service `kubernetes`. docs/decisions/019-new-pods.md says why the
// kubelet does not start them.
//
//	prober.go    when a pod is started, and for which plan its result counts
//	verdict.go   what an error says about the node
//	machine.go   what a pod needs first, and what the kubelet's own pods show
//	start.go     one pod's life
//	sandbox.go   the calls to the container runtime
//	removal.go   how pods are stopped and removed
//	mirror.go    the pod's object in the API server, for network plugins that look it up
//	connect.go   the program that runs in the pod
package newpod

// State says how a probe has ended.
type State int

// The states. Pending and Skipped both mean that the result is unknown. Skipped may last, so only a trial waits for a skipped probe, and
// only if the probe ran before.
const (
	Pending State = iota // there is no result for the applied plan yet
	Passed
	Failed
	Skipped // the probe cannot be carried out, and nothing shows that the node is at fault
)

// Result is the latest result of one probe.
type Result struct {
	State   State
	Why     string // empty after a pass
	Shared  bool   // an outage may explain the failure
	Certain bool   // the cause is on this node, and waiting does not end it
}

// Results are the results of the three probes.
type Results struct {
	Runtime Result // a pod starts on the host's network
	Pod     Result // a pod starts on the pod network
	Service Result // that pod reaches the Service
}

// network is the network of a pod. Its value is also the value of the pod's label.
type network string

const (
	hostNetwork network = "host"
	podNetwork  network = "pod"
)
