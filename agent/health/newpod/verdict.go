package newpod

import (
	"errors"
	"regexp"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// inARow is how many pods in a row must fail before the probe fails or is skipped. Each additional pod doubles the time until a fault
// shows.
const inARow = 3

// errImpossible marks an error that is the probe's own, and says nothing about the node.
var errImpossible = errors.New("the probe cannot run")

var (
	// brokenProgram matches the errors of a runtime, shim or plugin that is missing or cannot run. Load and outages cause none of them.
	brokenProgram = regexp.MustCompile(`fork/exec \S+ (no such file or directory|permission denied|exec format error)|` +
		`executable file not found|binary not installed|invalid custom binary path|invalid runtime name|no runtime for \S+ is configured|` +
		`failed to find plugin \S+|incompatible CNI versions`)
	// noAddress matches what host-local, Calico and Cilium say on a full node.
	noAddress = regexp.MustCompile(`(?i)no IP addresses available|assigned 0 out of|` +
		`no (more )?IPs (currently )?available|range is full|ranges are exhausted`)
	// notAssigned matches what the VPC CNI plugin says on a full node, and for every other refusal of its daemon.
	notAssigned = regexp.MustCompile(`(?i)failed to assign an IP address`)
	// noise matches the parts of an error that explain nothing, and that differ from one pod to the next.
	noise = regexp.MustCompile(`rpc error: code = \w+ desc = | "[0-9a-f]{64}"|[0-9a-f]{64}|unable to retrieve OCI runtime error \(.*?\): |` +
		`failed to (start sandbox|create containerd task|create shim task)( "\w+")?: `)
	podName = regexp.MustCompile(namePrefix + `\w+`)
)

// attempt is the result of one pod.
type attempt struct {
	err     error // why the pod did not start
	service error // why the pod did not reach the Service
	foreign bool  // a network plugin other than the agent's took part
	pulls   bool  // the node did not have the sandbox image
}

// others describes the kubelet's own pods on the same network.
type others struct {
	started bool // a pod has started while the probe's pods did not
	waiting bool // a pod has been waiting for its sandbox
}

// startHistory has the results of the pods on one network.
type startHistory struct {
	result   Result
	due      time.Time
	possible bool // a pod has started since the agent did
	passed   bool // a pod has started since the change

	failures int       // in a row
	since    time.Time // of the first failure
	cause    string    // what brokenProgram matched in the last failure
	repeats  int       // how many failures in a row had that cause
}

func (h *startHistory) forget() { *h = startHistory{possible: h.possible} }

func (h *startHistory) pass() {
	*h = startHistory{result: Result{State: Passed}, possible: true, passed: true}
}

// refutedSince returns the time after which a pod that the kubelet starts refutes a failure. The zero time means the time of the change.
func (h *startHistory) refutedSince() time.Time {
	switch {
	case !h.passed:
		return time.Time{}
	case h.failures == 0:
		return time.Now()
	}
	return h.since
}

// judge adds an attempt to the history. installed says that no pending unit may still install a program.
func (h *startHistory) judge(a attempt, o others, installed bool) {
	if a.err == nil {
		h.pass()
		return
	}

	why := explain(a.err)
	h.count(brokenProgram.FindString(why))
	broken := h.cause != ""
	// A foreign plugin may refuse only the probe's pod. The plugin's error counts if it has accepted that pod before, or if other pods wait
	// too.
	hasRegressed := h.possible && !podName.MatchString(a.err.Error())
	confirmed := broken || hasRegressed || o.waiting

	switch {
	case h.failures < inARow:
		h.result = Result{Why: "waiting for another try: " + why}
	case errors.Is(a.err, errImpossible), status.Code(a.err) == codes.Unimplemented:
		h.result = Result{State: Skipped, Why: why}
	case noAddress.MatchString(why):
		h.result = Result{State: Skipped, Why: "the node has no address for one more pod: " + why}
	case notAssigned.MatchString(why):
		h.result = Result{State: Skipped, Why: "the node is full, or the VPC CNI plugin's daemon refuses the pod " +
			"(read /var/log/aws-routed-eni/ipamd.log): " + why}
	case o.started:
		h.result = Result{State: Skipped, Why: "the kubelet's pods start, but the probe's pod does not: " + why}
	case a.foreign && !confirmed:
		h.result = Result{State: Skipped, Why: "the network plugin does not take the probe's pod: " + why}
	default:
		repeated := broken && h.repeats >= inARow
		h.result = Result{State: Failed, Why: "a new pod does not start: " + why, Shared: !broken && (a.foreign || a.pulls),
			Certain: repeated && installed && !a.foreign}
	}
}

func (h *startHistory) count(cause string) {
	if h.failures == 0 {
		h.since = time.Now()
	}
	if cause != h.cause {
		h.cause, h.repeats = cause, 0
	}
	h.failures++
	h.repeats++
}

// explain returns an error's text in a form that stays the same while its cause lasts.
func explain(err error) string {
	return podName.ReplaceAllString(noise.ReplaceAllString(err.Error(), ""), strings.TrimSuffix(namePrefix, "-"))
}

// serviceHistory has the results of the pods' connections to the Service.
type serviceHistory struct {
	result   Result
	possible bool // a pod has reached the Service since the agent started
	tries    int  // in a row without success, since the change
}

// judge adds an attempt to the history. pod is the result of the pod's start.
func (h *serviceHistory) judge(a attempt, pod Result) {
	switch {
	case pod.State == Skipped:
		h.result = pod
		return
	case pod.State != Passed:
		h.result = Result{Why: "waiting for a pod on the pod network to start"}
		return
	case a.service == nil:
		*h = serviceHistory{result: Result{State: Passed}, possible: true}
		return
	}

	h.tries++
	why, impossible := explain(a.service), errors.Is(a.service, errImpossible)
	mayBePolicy := a.foreign && !h.possible

	switch {
	case h.tries < inARow:
		h.result = Result{Why: "waiting for another try: " + why}
	case impossible && h.result.State == Failed && !mayBePolicy: // a pod that was cut short does not end a failure
	case impossible:
		h.result = Result{State: Skipped, Why: why}
	case mayBePolicy:
		h.result = Result{State: Skipped, Why: why + "; a network policy may deny it"}
	default:
		h.result = Result{State: Failed, Shared: true,
			Why: why + "; check the node's firewall, network policies in kube-system, and kube-proxy's log in /var/log/pods"}
	}
}
