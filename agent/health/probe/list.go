package probe

import (
	"context"
	"net/netip"
	"slices"

	"rekindle/agent/controlplane/kms"
	"rekindle/agent/health/newpod"
	"rekindle/agent/kubelet"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/internal/egress"
)

// Name identifies a probe.
type Name string

// The probes.
const (
	Disk         Name = "disk"
	DiskSpace    Name = "disk space"
	Memory       Name = "memory"
	Clock        Name = "clock"
	Certificates Name = "certificates"
	Units        Name = "units"
	Containerd   Name = "containerd"
	Kubelet      Name = "kubelet"
	Runtime      Name = "runtime"
	EtcdPods     Name = "etcd's pods"
	Etcd         Name = "etcd"
	APIServerPod Name = "API server's pod"
	APIServer    Name = "API server"
	Voter        Name = "voter"
	KMS          Name = "KMS"
	Node         Name = "Node"
	PodNetwork   Name = "pod network"
	OtherPods    Name = "other pods"
	NewPod       Name = "new pod"
	Agent        Name = "agent"
	Forwarding   Name = "forwarding"
	Service      Name = "Service"
	Settings     Name = "settings"
)

type probe struct {
	name Name
	when func(Machine) bool
	run  func(*Round, context.Context) []Failure // returns nothing if it passes
}

// list has all probes. Each probe comes after the probes that it depends on.
var list = []probe{
	{name: Disk, when: always, run: single("disk", (*Machine).disk)},
	{name: DiskSpace, when: always, run: single("disk space", (*Machine).diskSpace)},
	{name: Memory, when: isReal, run: single("memory", (*Machine).memory)},
	{name: Clock, when: hasTime, run: single("clock", (*Machine).clock)},
	{name: Certificates, when: always, run: single("certificates", (*Machine).certificates)},
	{name: Units, when: always, run: (*Round).units},
	{name: Containerd, when: reallyRuns(ContainerdUnit), run: single("containerd", (*Machine).containerd)},
	{name: Kubelet, when: reallyRuns(KubeletUnit), run: single("kubelet", (*Machine).kubelet)},
	{name: Runtime, when: startsPods, run: (*Round).runtime},
	{name: EtcdPods, when: hasEtcd, run: (*Round).etcdPods},
	{name: Etcd, when: hasEtcd, run: (*Round).etcd},
	{name: APIServerPod, when: always, run: (*Round).apiServerPod},
	{name: APIServer, when: hasAPIServer, run: (*Round).apiServer},
	{name: Voter, when: always, run: (*Round).voter},
	{name: KMS, when: reallyRuns(kms.Unit), run: (*Round).kms},
	{name: Node, when: registers, run: (*Round).node},
	{name: PodNetwork, when: reallyRuns(KubeletUnit), run: single("pod network", (*Machine).podNetwork)},
	{name: OtherPods, when: always, run: (*Round).otherPods},
	{name: NewPod, when: startsNetworkPods, run: (*Round).newPod},
	{name: Agent, when: always, run: (*Round).agent},
	{name: Forwarding, when: always, run: (*Round).forwarding},
	{name: Service, when: always, run: (*Round).service},
	{name: Settings, when: always, run: (*Round).settings},
}

// The units that have probes of their own.
const (
	ContainerdUnit = "containerd.service"
	KubeletUnit    = "kubelet.service"
)

// Machine is the node that is probed. A caller sets Base, Want, and the fields that its probes read.
type Machine struct {
	*node.Base
	Want *plan.Plan

	Registers bool           // the kubelet registers a Node
	NodeState status.Node    // of that Node
	Address   netip.Addr     // the node's own
	Service   netip.AddrPort // of the Service `kubernetes`
	Time      string         // a URL whose Date header is the reference time
	TimeRoute egress.Route   // the route to that URL

	StaticPods *kubelet.StaticPods
	NewPods    NewPods // nil outside the running agent
}

// NewPods has the results of the pods that are started in the background.
type NewPods interface {
	// Results returns the latest results at once, and a channel that is closed when they change.
	Results() (newpod.Results, <-chan struct{})
}

func always(Machine) bool              { return true }
func hasTime(m Machine) bool           { return m.Time != "" }
func hasEtcd(m Machine) bool           { return len(m.Want.Etcd) > 0 }
func registers(m Machine) bool         { return m.Registers }
func startsPods(m Machine) bool        { return m.NewPods != nil && node.HasKubelet(m.Want) }
func startsNetworkPods(m Machine) bool { return startsPods(m) && m.Registers }

func hasAPIServer(m Machine) bool {
	_, ok := node.OwnServer(m.Want)
	return ok
}

// isReal reports whether the node has the machine to itself. A simulated node shares its processes and network with others.
func isReal(m Machine) bool { return !m.Host.Simulated() }

func reallyRuns(unit string) func(Machine) bool {
	return func(m Machine) bool {
		return isReal(m) && slices.ContainsFunc(m.Want.Units, func(u plan.Unit) bool { return u.Name == unit && u.State == plan.Started })
	}
}
