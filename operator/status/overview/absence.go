package overview

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	scaling "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"rekindle/agent/aws"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/internal/human"
)

// maxSilentNodes is how many instances are looked up because a master warns of them.
const maxSilentNodes = 10

// Absence is a server that does not report, or another instance that the masters warn of.
type Absence struct {
	Instance string    `json:"instance"`       // its instance ID
	Role     string    `json:"role,omitempty"` // its role, if it is a server
	State    string    `json:"state"`          // as in `masters[]`
	Seen     time.Time `json:"seen,omitzero"`  // its last sign of life, if it is a server
	EC2      *Machine  `json:"ec2,omitempty"`
	Group    *Group    `json:"group,omitempty"`
	Waiting  []Waiter  `json:"waiting"` // the servers that cannot go on while it may come back

	Next    string    `json:"next,omitempty"`    // what happens without you
	Until   time.Time `json:"until,omitzero"`    // when that happens at the latest, if it is known
	Hint    string    `json:"hint,omitempty"`    // what you can do
	Command string    `json:"command,omitempty"` // the command that does it
}

// Group is what an instance's Auto Scaling group says.
type Group struct {
	Name        string   `json:"name"`                  // the group's name
	Desired     int      `json:"desired"`               // how many instances it wants
	Health      string   `json:"health,omitempty"`      // `Healthy` or `Unhealthy`; absent if the instance has left the group
	Lifecycle   string   `json:"lifecycle,omitempty"`   // the instance's state in the group, such as `Terminating:Wait`
	Hook        string   `json:"hook,omitempty"`        // the group's termination hook
	HookSeconds int      `json:"hookSeconds,omitempty"` // how long that hook holds an instance that does not answer
	Suspended   []string `json:"suspended"`             // the group's suspended processes
	Launched    []string `json:"launched"`              // its servers that have not reported yet
}

// Waiter is a server that waits for an absent one.
type Waiter struct {
	Instance string    `json:"instance"`           // its instance ID
	Decision string    `json:"decision,omitempty"` // its decision about etcd; see docs/reference/etcd-decisions.md
	Volume   string    `json:"volume,omitempty"`   // the volume that it needs first, which the absent one still has
	Since    time.Time `json:"since"`              // since when it waits
}

// condemned reports whether the group has decided to terminate the instance.
func (g *Group) condemned() bool { return g != nil && strings.HasPrefix(g.Lifecycle, "Terminating") }

// addAbsent describes the servers that do not report, and the other instances that the masters warn of.
func (o *Overview) addAbsent(r Records) {
	for _, n := range o.Masters {
		if n.reports() || n.State == Unknown {
			continue
		}
		a := r.absenceOf(n)
		a.Group = r.groupOf(n.Instance, n.Role)
		a.Waiting, _ = o.waitersFor(r, n.Instance)
		o.outlook(r, &a)
		o.Absent = append(o.Absent, a)
	}

	for _, id := range o.warnedOf() {
		state := r.Machines[id].State
		if _, server := r.Servers[id]; server || state.Gone() {
			continue
		}
		a := r.absenceOf(Node{Instance: id, State: cmp.Or(human.When(state.Leaving(), string(state)), Silent)})
		a.Group = r.groupOf(id, "")
		if state == aws.ShuttingDown {
			forecast{Absence: &a, o: o, r: r, machine: r.Machines[id]}.minionShuttingDown()
		}
		o.Absent = append(o.Absent, a)
	}
}

func (r Records) absenceOf(n Node) Absence {
	a := Absence{Instance: n.Instance, Role: n.Role, State: n.State, Seen: n.Seen}
	if m, asked := r.Machines[n.Instance]; asked {
		a.EC2 = &m
	}
	return a
}

var instanceInText = regexp.MustCompile(`\bi-[0-9a-f]{8,17}\b`)

// warnsOfAbsence reports whether a warning is about another instance that does not answer.
func warnsOfAbsence(w status.Warning) bool {
	return w.Reason == reasons.InstanceSilent || w.Reason == reasons.InstanceCondemned
}

// warnedOf returns the instances that the reporting masters name in such warnings.
func (o *Overview) warnedOf() (ids []string) {
	for _, n := range o.Masters {
		for _, w := range n.Warnings {
			if n.reports() && warnsOfAbsence(w) {
				ids = append(ids, instanceInText.FindAllString(w.Message, -1)...)
			}
		}
	}
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	return ids[:min(len(ids), maxSilentNodes)]
}

// attachment matches what package volumes says of a volume that another instance has.
var attachment = regexp.MustCompile(`(vol-[0-9a-f]+) is attached to (i-[0-9a-f]+)`)

// attachedTo returns the volume that a text says an instance has, or "".
func attachedTo(id, text string) string {
	for _, found := range attachment.FindAllStringSubmatch(text, -1) {
		if found[2] == id {
			return found[1]
		}
	}
	return ""
}

// waitersFor returns the servers that wait for an instance's volume, or for etcd while that counts on the instance. It also returns the
// decision of one that has a command for the operator.
func (o *Overview) waitersFor(r Records, id string) (all []Waiter, advised *status.Etcd) {
	for _, n := range o.Masters {
		if !n.reports() {
			continue
		}
		own := r.Servers[n.Instance].Status
		for _, w := range own.Waits {
			if volume := attachedTo(id, w.Last); volume != "" {
				all = append(all, Waiter{Instance: n.Instance, Volume: volume, Since: w.Since})
			}
		}
		for _, e := range own.Etcd {
			held := e.Waits() || e.Row == "join" || e.Row == "resume join"
			counts := func(in EtcdRecords) bool { return in.Cluster == e.Cluster && in.Record.CountsOn(id) }
			if !held || !slices.ContainsFunc(r.Etcd, counts) {
				continue
			}
			all = append(all, Waiter{Instance: n.Instance, Decision: e.Row, Since: e.Decided})
			if strings.Contains(e.Command, id) {
				advised = &e
			}
			break
		}
	}
	return all, advised
}

// groupOf describes the group of an instance. role is empty unless it is a server, whose group is also found by that tag.
func (r Records) groupOf(id, role string) *Group {
	name := r.Machines[id].Group
	found := slices.DeleteFunc(slices.Clone(r.Groups), func(g GroupRecords) bool {
		if name != "" {
			return awssdk.ToString(g.AutoScalingGroupName) != name
		}
		return r.Machines[id].State.MayRun() || !g.hasRole(role) || !g.hasZone(r.Servers[id])
	})
	if len(found) != 1 {
		return nil
	}

	from := found[0]
	g := &Group{Name: awssdk.ToString(from.AutoScalingGroupName), Desired: int(awssdk.ToInt32(from.DesiredCapacity))}
	if h := from.Hook; h != nil {
		g.Hook, g.HookSeconds = awssdk.ToString(h.LifecycleHookName), int(awssdk.ToInt32(h.HeartbeatTimeout))
	}
	for _, p := range from.SuspendedProcesses {
		g.Suspended = append(g.Suspended, awssdk.ToString(p.ProcessName))
	}
	for _, i := range from.Instances {
		other := awssdk.ToString(i.InstanceId)
		arrives := i.LifecycleState == scaling.LifecycleStateInService || strings.HasPrefix(string(i.LifecycleState), "Pending")
		if _, known := r.Servers[other]; other == id {
			g.Health, g.Lifecycle = awssdk.ToString(i.HealthStatus), string(i.LifecycleState)
		} else if role != "" && arrives && !known {
			g.Launched = append(g.Launched, other)
		}
	}
	return g
}

func (g GroupRecords) hasRole(role string) bool {
	return role != "" && slices.ContainsFunc(g.Tags, func(t scaling.TagDescription) bool {
		return awssdk.ToString(t.Key) == roleTag && awssdk.ToString(t.Value) == role
	})
}

func (g GroupRecords) hasZone(p Posted) bool {
	return p.Status != nil && slices.Contains(g.AvailabilityZones, p.Status.Identity.Zone)
}

// addLaunched lists the servers that a group has launched, and that have not reported. They are no problem, because only an optional
// permission shows them.
func (o *Overview) addLaunched() {
	roles := map[string]string{}
	for _, a := range o.Absent {
		for _, id := range cmp.Or(a.Group, new(Group)).Launched {
			roles[id] = a.Role
		}
	}
	for _, id := range slices.Sorted(maps.Keys(roles)) {
		o.Masters = append(o.Masters, Node{Instance: id, Role: roles[id], State: Launched})
	}
}
