package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/etcd"
	"rekindle/agent/health/scaling"
	"rekindle/internal/human"
)

const (
	// resetWithin is how long the kernel's watchdog takes to reset a machine that hangs, and the machine to report again.
	resetWithin = 4 * time.Minute
	// endedWithin is how long a condemned machine may be silent before the masters should have ended it.
	endedWithin = 3 * time.Minute
)

// forecast words what happens to an absent server, and what the operator can do. A script in test/scripts runs each of its commands.
type forecast struct {
	*Absence
	o       *Overview
	r       Records
	machine Machine
	posted  Posted
}

// outlook fills in an absence's Next, Until, Hint and Command.
func (o *Overview) outlook(r Records, a *Absence) {
	if s := r.Servers[a.Instance].Status; s != nil && s.Healing != nil { // the Terraform module sets the mode in user-data
		r.Health = &config.Health{Mode: s.Healing.Mode, ReplaceAfter: time.Duration(s.Healing.ReplaceAfter * float64(time.Second))}
	}

	f := forecast{Absence: a, o: o, r: r, machine: r.Machines[a.Instance], posted: r.Servers[a.Instance]}
	_, advised := o.waitersFor(r, a.Instance)
	switch {
	case a.State == Terminated:
		f.successor()
	case f.machine.State == aws.ShuttingDown:
		f.shuttingDown()
	case f.machine.State.Leaving():
		f.stopped()
	case f.machine.State == aws.NotFound:
		a.Next = "EC2 does not find the instance: it was terminated, or your credentials belong to another account"
	case a.EC2 == nil && advised != nil: // only the waiting node may ask EC2
		a.Next, a.Hint, a.Command = advised.Why, advised.Hint+" this on "+a.Waiting[0].Instance, advised.Command
	case a.Group.condemned():
		f.condemned()
	default:
		f.silent()
	}
}

// does reports whether the server's agent is known to do what a health.mode says. Agents without a pulse do none of it.
func (f forecast) does(mode string) bool {
	return f.r.Health != nil && f.r.Health.Does(mode) && f.posted.Pulses()
}

// aws returns a command of the AWS CLI for the server's region.
func (f forecast) aws(words ...string) string {
	if s := f.posted.Status; s != nil && s.Identity.Region != "" {
		words = append(words, "--region", s.Identity.Region)
	}
	return "aws " + human.ShellWords(words...)
}

// hindrances returns the group's suspended processes that keep it from replacing the server.
func (f forecast) hindrances() []string {
	suspended := cmp.Or(f.Group, new(Group)).Suspended
	return slices.DeleteFunc(slices.Clone(scaling.Replacing), func(p string) bool { return !slices.Contains(suspended, p) })
}

// successor says where the server's successor is.
func (f forecast) successor() {
	arrived := slices.ContainsFunc(f.o.Masters, func(n Node) bool { return n.Role == f.Role && n.reports() && !n.Booted })
	switch g := f.Group; {
	case arrived:
		f.Next = "its successor takes its place"
	case g == nil:
		f.Next = "if it had an Auto Scaling group, that launches a successor, usually within two minutes"
	case len(g.Launched) > 0:
		f.Next = fmt.Sprintf("its group has launched %s, which should report within two minutes of that", human.List(g.Launched...))
	case g.Desired == 0:
		f.Next = "no successor comes, because its group wants no instances"
	case len(f.hindrances()) > 0:
		f.Next = "no successor may come, because its group has suspended " + human.List(f.hindrances()...)
		f.Hint = "unless somebody needs that, run"
		f.Command = f.aws(slices.Concat([]string{"autoscaling", "resume-processes", "--auto-scaling-group-name", g.Name,
			"--scaling-processes"}, f.hindrances())...)
	default:
		f.Next = "its group launches a successor, usually within two minutes"
	}
}

func (f forecast) shuttingDown() {
	since, detach := f.machine.Since, f.detachCommands()
	switch {
	case !f.r.countsOn(f.Instance) && len(detach) == 0:
		f.successor()
		return
	case f.r.fresh(f.posted, f.o.At):
		f.Next = "it still reports, and stores its last writes. The masters go on once EC2 has terminated it"
		return
	case since.IsZero():
		f.Next = "the masters go on once EC2 has terminated it"
		f.Hint = fmt.Sprintf("if it is still shutting down %.0f minutes after the shutdown began, EC2 cannot terminate it. ", aws.StuckAfter.Minutes())
	case f.o.At.Sub(since) < aws.StuckAfter:
		f.Next, f.Until = "the masters go on once EC2 has terminated it; if EC2 cannot, a command appears here", since.Add(aws.StuckAfter)
		return
	default:
		f.Next = "EC2 cannot terminate it, and may take hours; the masters wait for that"
	}

	f.Hint += "Going on without it has a risk: " + etcd.ShuttingDownRisk + ". To go on, run"
	f.Command = human.Join(" && ", append(detach, f.recoverCommand())...)
}

// minionShuttingDown is for a silent Node. Kubernetes keeps its StatefulSets' pods and volumes there until EC2 has terminated it.
// https://kubernetes.io/docs/concepts/cluster-administration/node-shutdown/#non-graceful-node-shutdown
func (f forecast) minionShuttingDown() {
	stuckAt := f.machine.Since.Add(aws.StuckAfter)
	f.Next = "the pods of its StatefulSets start elsewhere once EC2 has terminated it"
	switch {
	case f.machine.Since.IsZero():
		f.Hint = fmt.Sprintf("if it is still shutting down %.0f minutes after the shutdown began, EC2 cannot terminate it. ", aws.StuckAfter.Minutes())
	case f.o.At.Before(stuckAt):
		f.Next, f.Until = f.Next+"; if EC2 cannot, a command appears here", stuckAt
		return
	default:
		f.Next = "EC2 cannot terminate it, and may take hours; the pods of its StatefulSets wait for that"
	}

	name := f.Instance
	switch {
	case f.r.Health == nil: // cluster.yaml was not read
		name = "NODE"
	case f.r.NodeName == "private-dns-name":
		name = cmp.Or(f.machine.dnsName, "NODE")
	}
	f.Hint += "Going on without it has a risk: if it still runs, each of those pods runs twice. To go on, run"
	f.Command = "kubectl taint node " + human.ShellWords(name) + " node.kubernetes.io/out-of-service=nodeshutdown:NoExecute"
}

// detachCommands returns the commands that take from the server the volumes that others wait for. To a file system, that is a power cut.
func (f forecast) detachCommands() (all []string) {
	for _, w := range f.Waiting {
		command := f.aws("ec2", "detach-volume", "--force", "--volume-id", w.Volume, "--instance-id", f.Instance)
		if w.Volume != "" && !slices.Contains(all, command) {
			all = append(all, command)
		}
	}
	return all
}

// recoverCommand names all silent members that are shutting down, because the masters may need to go on without all of them.
func (f forecast) recoverCommand() string {
	var ids []string
	for _, n := range f.o.Masters {
		if f.r.Machines[n.Instance].State == aws.ShuttingDown && f.r.countsOn(n.Instance) && !f.r.fresh(f.r.Servers[n.Instance], f.o.At) {
			ids = append(ids, n.Instance)
		}
	}
	return human.When(len(ids) > 0, etcd.RecoverCommand(ids, human.ShellWords(slices.Concat([]string{"--store", f.r.Place}, f.r.Flags)...)))
}

func (f forecast) stopped() {
	switch {
	case f.Group.condemned():
		f.condemned()
	case f.Group != nil && f.Group.Lifecycle == "InService" && len(f.hindrances()) == 0:
		f.Next = "its group replaces a stopped instance, usually within two minutes"
	case f.machine.State == aws.Stopping:
		f.Next = "it can be started again once EC2 has stopped it"
	default:
		f.Next = "the masters wait for it, unless a group replaces it"
		f.Hint, f.Command = "to bring it back with its data, run", f.aws("ec2", "start-instances", "--instance-ids", f.Instance)
	}
}

// condemned is for a server that its group is terminating, while EC2 has not been told yet.
func (f forecast) condemned() {
	hook := "its group has it terminated"
	if g := f.Group; g.Hook != "" && g.Lifecycle == "Terminating:Wait" {
		hook = fmt.Sprintf("the hook %s holds it for up to %d s; then EC2 shuts it down", g.Hook, g.HookSeconds)
	}
	f.Next = hook
	if f.does(config.HealthRepair) {
		f.Next = "a master or its successor terminates it within about a minute of silence. Otherwise " + hook
	}
	if !f.does(config.HealthRepair) || f.o.At.Sub(f.Seen) > endedWithin {
		f.Hint, f.Command = "to terminate it without that wait, run", f.aws("ec2", "terminate-instances", "--instance-ids", f.Instance)
	}
}

// silent is for a server that runs, as far as anybody knows, and that nobody has condemned.
func (f forecast) silent() {
	judged := slices.ContainsFunc(f.o.Masters, Node.serves)
	fails := slices.ContainsFunc(f.machine.Failed, func(check string) bool { return check != "ebs" })
	switch {
	case f.Group != nil && f.Group.Lifecycle == "Standby":
		f.Next = "nothing replaces it, because it is in Standby"
	case len(f.hindrances()) > 0 && !slices.Equal(f.hindrances(), []string{"Launch"}):
		f.Next = "nothing replaces it, because its group has suspended " + human.List(f.hindrances()...)
	case fails && f.machine.Group != "":
		f.Next = "its group replaces it a few minutes after its status check began to fail"
	case f.does(config.HealthRepair) && f.o.At.Sub(f.Seen) < resetWithin:
		f.Next, f.Until = "if it hangs, its watchdog resets it, which loses no write", f.Seen.Add(resetWithin)
		return
	case f.does(config.HealthReplace) && judged:
		f.Next, f.Until = "the leading master has it replaced after health.replaceAfter", f.Seen.Add(f.r.Health.ReplaceAfter)
	case f.does(config.HealthReplace):
		f.Next = "if it is the only master and does not boot, it powers off within 15 minutes, unless the store lacks writes. " +
			"Its group then replaces it"
	case f.r.Health == nil:
		f.Next = "its group replaces it if a status check fails; anything else depends on health.mode"
	default:
		f.Next = "with health.mode " + f.r.Health.Mode + ", only a failed status check has it replaced"
	}

	f.Hint = strings.TrimSpace(human.When(!judged, "if kubectl fails too, ") + "reboot it, which keeps its data: run")
	f.Command = f.aws("ec2", "reboot-instances", "--instance-ids", f.Instance)
}
