package overview

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/etcd"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/node/peer"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/internal/human"
	"rekindle/internal/released"
)

const (
	// oldData is the age of the stored writes that is a problem even if no master warns. The default interval of backups is 15 minutes.
	oldData = 2 * time.Hour
	// authorityNotice is how long before its end an authority is a problem. A rotation takes days where nodes restart in windows.
	authorityNotice = 30 * 24 * time.Hour
)

// dataWarnings are the warnings of a master that make the cluster degraded, because its data is at risk.
var dataWarnings = []reasons.Reason{
	reasons.EtcdRecordGone, reasons.EtcdRecordUnknown, reasons.EtcdRecordSuspect, reasons.EtcdNoBackup, reasons.EtcdBackupFailing,
	reasons.EtcdDeltaLag, reasons.EtcdMembersDiffer, reasons.EtcdAlarm, reasons.EtcdOldStoreUnfenced,
	reasons.EtcdHistoryFailing, reasons.AuditLogNotUploaded, reasons.CertificateNotRenewed,
}

// Summarise judges the records. Nodes wrote their texts, so it removes control characters and limits their length.
func (r Records) Summarise(now time.Time) Overview {
	now = now.Add(r.ClockAhead)
	o := Overview{Version: Version, Store: r.Place, At: now.UTC().Truncate(time.Second), MoreTroubles: r.More, Logs: r.Logs}
	for _, err := range r.Errors {
		o.problem("a record cannot be read: %s; check your permissions (docs/reference/permissions.md), or restore its older version", err)
	}
	if r.NoEC2 != nil {
		o.Notes = append(o.Notes, "EC2 was not asked, so a terminated instance may still be listed as running: "+reasons.Message(r.NoEC2))
	}

	for _, err := range r.Unasked {
		o.Notes = append(o.Notes, reasons.Message(err))
	}
	if r.ClockAhead.Abs() > time.Minute/2 {
		o.Notes = append(o.Notes, fmt.Sprintf("this machine's clock is %s off; all ages are by the store's",
			human.Duration(r.ClockAhead.Abs())))
	}

	r, dropped := r.withoutUnusedEtcd(now)
	if dropped {
		o.Notes = append(o.Notes, "the store has the records of etcd events, which no server runs any more")
	}

	o.addMasters(r, now)
	if o.Sleep = r.sleepOf(o.Masters); o.Sleep != nil {
		o.summariseSleep(r, now)
		return status.Sanitized(o)
	}

	o.judgeMasters(r)
	o.addVersions(r)
	down := o.judgeAPI(r)
	o.addAbsent(r)
	o.addEtcd(r, now)
	o.addNodes(r, down)
	o.addUnsupported(r)
	o.addTroubles(r, now, down)
	o.addRefreshes(r)
	o.addKubernetes(r)
	o.addRollout(r, now)
	o.addAddons(r)
	o.addContents(r)
	o.addCertificates(r, now)
	o.addLaunched()

	switch {
	case down:
		o.State = Down
	case len(o.Problems) > 0:
		o.State = Degraded
	default:
		o.State = Healthy
	}
	return status.Sanitized(o)
}

func (o *Overview) problem(format string, args ...any) {
	o.Problems = append(o.Problems, fmt.Sprintf(format, args...))
}

// reports reports whether the node's own word is current.
func (n Node) reports() bool {
	return slices.Contains([]status.State{status.StateBooting, status.StateReady, status.StateDegraded, status.StateFailed}, status.State(n.State))
}

// nodeOf returns what a bulletin says, or what EC2 says if the instance does not run. EC2's "not found" counts only after a long
// silence, because the credentials may be those of another account. The node is silent if seen is older than lasts.
func (r Records) nodeOf(p Posted, seen, now time.Time, lasts time.Duration) Node {
	var silence time.Duration
	if !seen.IsZero() {
		silence = r.age(seen, now)
	}

	n := Node{Instance: p.Instance, State: Unknown, API: p.API, Seen: seen}
	if s := p.Status; s != nil {
		n.Role, n.Zone, n.Agent, n.Warnings = s.Identity.Role, s.Identity.Zone, s.Agent.Version, s.Warnings
		n.State, n.Booted = string(s.State), !s.Boot.Ready.IsZero()
		if s.State != status.StateReady {
			n.Reason, n.Message, n.Hint = string(s.Reason), s.Message, s.Hint
		}
		if s.State == status.StateBooting && len(s.Waits) > 0 {
			n.Message = human.Join(": ", "waiting for "+s.Waits[0].Name, s.Waits[0].For, s.Waits[0].Last)
		}
	}

	switch state := r.Machines[p.Instance].State; {
	case state.Gone(), state == aws.NotFound && silence > max(lasts, silentAfter):
		n.State = Terminated
	case state.Leaving():
		n.State = string(state)
	case silence > lasts:
		n.State = Silent
	}
	return n
}

// addMasters lists the servers. It leaves out those that have been replaced: they are gone, in no lineage, and another of their role reports,
// or has outlived their termination.
func (o *Overview) addMasters(r Records, now time.Time) {
	for _, id := range slices.Sorted(maps.Keys(r.Servers)) {
		p := r.Servers[id]
		seen, role := p.At, ""
		if r.Rollout != nil {
			entry := r.Rollout.Record.Servers[id]
			seen, role = slices.MaxFunc([]time.Time{seen, entry.Seen}, time.Time.Compare), entry.Role
		}
		n := r.nodeOf(p, seen, now, p.lasts())
		n.Role = cmp.Or(n.Role, role)
		if n.reports() && r.lostAfter(id, seen) {
			n.State = Unreachable
		}
		o.Masters = append(o.Masters, n)
		if p.Status != nil {
			o.Cluster = cmp.Or(o.Cluster, p.Status.Identity.Cluster)
		}
	}

	reporting, lastSeen := map[string]bool{}, map[string]time.Time{}
	for _, n := range o.Masters {
		reporting[n.Role] = reporting[n.Role] || n.reports()
		if n.Seen.After(lastSeen[n.Role]) {
			lastSeen[n.Role] = n.Seen
		}
	}
	o.Masters = slices.DeleteFunc(o.Masters, func(n Node) bool {
		member := slices.ContainsFunc(r.Etcd, func(e EtcdRecords) bool { return slices.Contains(e.members(), n.Instance) })
		outlived := n.State == Terminated && n.Seen.Before(lastSeen[n.Role])
		return (reporting[n.Role] || outlived) && !n.reports() && !member
	})
}

func (o *Overview) judgeMasters(r Records) {
	for _, n := range o.Masters {
		if n.State != string(status.StateReady) {
			o.problem("%s %s is %s", cmp.Or(n.Role, "master"), n.Instance, n.State)
		}
		if n.State == string(status.StateReady) && n.API == peer.Unhealthy {
			o.problem("the API server of %s is unhealthy: run `rekindle status` there", n.Instance)
		}
		if n.State == Unknown && !r.Servers[n.Instance].Unread {
			o.Notes = append(o.Notes, n.Instance+" has not reported: run `rekindle status` there; if its agent is older than "+
				released.LastVersion+", upgrade to that release first")
		}
		for _, w := range n.Warnings {
			if n.reports() && slices.Contains(dataWarnings, w.Reason) {
				o.problem("%s warns of %s", n.Instance, w.Reason)
			}
			if n.reports() && warnsOfAbsence(w) {
				o.problem("%s warns of %s: %s", n.Instance, w.Reason, w.Message)
			}
		}
	}
}

// lostAfter reports whether another server has lost this one since its last sign of life.
func (r Records) lostAfter(id string, seen time.Time) bool {
	for _, p := range r.Servers {
		if p.NodeCounts != nil && p.At.After(seen) && slices.Contains(p.NodeCounts.Unreachable, id) {
			return true
		}
	}
	return false
}

func (o *Overview) addEtcd(r Records, now time.Time) {
	for _, from := range r.Etcd {
		e := Etcd{Cluster: from.Cluster, Members: from.members(), Reach: from.Reach, Drill: from.Drill, Leader: o.leader(r, from.Cluster)}
		for _, b := range from.Backups.Entries {
			if b.Complete {
				e.Backups++
			}
		}

		o.addLineage(&e, from, r.Place)
		if from.Newest != nil {
			e.Taken = from.Newest.Taken
		} else {
			o.problem("etcd %s has no complete backup: a loss of all masters would lose everything; run `rekindle etcd snapshot` on a master", e.Cluster)
		}
		if e.Reach != nil && e.Leader == "" && o.Sleep == nil && now.Sub(e.Reach.Until) > oldData {
			o.problem("no master backs etcd %s up, and its writes are stored only up to %s; run `rekindle status` on a master",
				e.Cluster, human.Time(e.Reach.Until))
		}
		if e.Drill != nil && e.Drill.Failed != "" {
			o.problem("the last test restore of etcd %s failed: run `rekindle etcd verify`", e.Cluster)
		}
		o.Etcd = append(o.Etcd, e)
	}
}

// addLineage describes a lineage in e, and says what is wrong with it.
func (o *Overview) addLineage(e *Etcd, from EtcdRecords, place string) {
	l := from.Record
	switch {
	case from.Unknown != nil:
		e.Unknown = from.Unknown.Error()
		return
	case l == nil:
		o.problem("etcd %s has backups but no lineage: see `rekindle etcd adopt --help`", e.Cluster)
		return
	case l.MovedTo != "":
		o.problem("the cluster has failed over: run `%s`", human.Command("status", l.MovedTo))
	case l.IsCopyIn(store.Name(place)):
		o.problem("this store is a copy or a replica of %s: run `rekindle status` on that store", l.Store)
	case l.State != etcd.Running:
		o.problem("etcd %s is %s", e.Cluster, l.State)
	}
	e.State, e.Generation = l.State, l.Generation
}

// leader returns the instance that has most recently said that it leads an etcd cluster.
func (o *Overview) leader(r Records, cluster string) (instance string) {
	var since time.Time
	for _, m := range o.Masters {
		if !m.reports() {
			continue
		}
		for _, e := range r.Servers[m.Instance].Status.Etcd {
			if e.Cluster == cluster && e.Leads && !e.Led.Before(since) {
				instance, since = m.Instance, e.Led
			}
		}
	}
	return instance
}

// addNodes takes the best counts: from a master that reports, then from a master that knows the Nodes, then the newest. While the
// API is down, the Nodes' states are out of date.
func (o *Overview) addNodes(r Records, down bool) {
	best := -1
	for _, m := range o.Masters {
		p := r.Servers[m.Instance]
		if p.NodeCounts == nil {
			continue
		}
		rank := 0
		if m.reports() {
			rank += 2
		}
		if p.NodeCounts.Kubernetes {
			rank++
		}
		if rank > best || rank == best && p.At.After(o.Nodes.Seen) {
			best, o.Nodes = rank, &Nodes{NodeCounts: *p.NodeCounts, By: m.Instance, Seen: p.At, Outdated: !m.reports()}
		}
	}
	if o.Nodes == nil || down {
		return
	}

	notReady, short := 0, 0
	for _, g := range o.Nodes.Groups {
		if g.State == bulletin.NotReady {
			notReady += g.Count
		} else if g.Pressure {
			short += g.Count
		} else if g.Failing != "" {
			o.problem("%s the health check %s: run `rekindle health` on %s", human.Count(g.Count, "Node fails", "Nodes fail"), g.Failing,
				strings.Join(g.Names, " or "))
		}
	}
	if notReady > 0 {
		o.problem("%s not ready: run `rekindle status` on one", human.Count(notReady, "Node is", "Nodes are"))
	}
	if p := o.Nodes.PodNetworks; p.Waiting > 0 {
		o.problem("%s no pod network, because kubernetes.podCIDRs is full: %s, or remove nodes",
			human.Count(p.Waiting, "Node has", "Nodes have"), config.GrowPodCIDRs)
	}
	if short > 0 {
		o.problem("%s too short of disk or process IDs for new pods: run `rekindle status` on one", human.Count(short, "Node is", "Nodes are"))
	}
}

// addUnsupported names the agents that are too old for this release, as far as the masters that report know them.
func (o *Overview) addUnsupported(r Records) {
	servers := map[string]bulletin.Bulletin{}
	for _, m := range o.Masters {
		if m.reports() {
			servers[m.Instance] = r.Servers[m.Instance].Bulletin
		}
	}
	if message := bulletin.UnsupportedAgents(servers); message != "" {
		o.problem("%s", message)
	}
}

// addTroubles lists the troubles. An instance that has ended is of interest only if it never went into service. While the API is down, a
// node that misses it is not to blame.
func (o *Overview) addTroubles(r Records, now time.Time, down bool) {
	current := 0
	for _, p := range r.Troubles {
		n := r.nodeOf(p, p.At, now, p.Lasts())
		isMaster := slices.ContainsFunc(o.Masters, func(m Node) bool { return m.Instance == n.Instance })
		isKnown := isMaster && r.Servers[n.Instance].covers(p)
		if served := n.Booted && n.Reason != string(reasons.SoakFailed); isKnown || served && !n.reports() {
			continue
		}
		if down && p.missesMasters() && !isMaster {
			n.Hint = "nothing on this node: it recovers when a master serves again"
		} else if n.reports() {
			current++
		}
		o.Troubles = append(o.Troubles, n)
	}
	if current > 0 {
		o.problem("%s trouble", human.When(r.More > 0, "at least ")+human.Count(current, "node reports", "nodes report"))
	}
}

// missesMasters reports whether a trouble is what a node has without masters.
func (p Posted) missesMasters() bool {
	return p.Status.Reason == reasons.APIServerSilent || p.Status.Reason == reasons.JoinUnreachable
}

// covers reports whether a server's bulletin repeats its trouble or outdates it. A restarted agent that cannot boot posts only the
// trouble, while the bulletin of the agent before it still says ready.
func (p Posted) covers(trouble Posted) bool {
	return p.Status != nil && (p.Status.State == trouble.Status.State || !p.At.Before(trouble.At))
}

// addContents says what the store lacks. The leading master finds more than a listing does, but later.
func (o *Overview) addContents(r Records) {
	if err := r.Contents.Unknown; err != nil {
		o.Notes = append(o.Notes, "it is unknown whether the store can boot a node: "+reasons.Message(err))
	}
	if faults := r.Contents.Faults; len(faults) > 0 {
		more := human.When(len(faults) > 1, fmt.Sprintf(" (and %d more)", len(faults)-1))
		o.problem("new nodes may not boot: %s%s; %s", faults[0], more, reasons.StoreIncomplete.Hint())
		return
	}

	for _, m := range o.Masters {
		at := slices.IndexFunc(m.Warnings, func(w status.Warning) bool { return w.Reason == reasons.StoreIncomplete })
		if at >= 0 && m.reports() {
			o.problem("new nodes may not boot: %s has found that %s; %s", m.Instance, m.Warnings[at].Message, m.Warnings[at].Hint)
		}
	}
}

// addCertificates takes the authorities from the newest bulletin, and finds the certificate that expires first.
func (o *Overview) addCertificates(r Records, now time.Time) {
	var newest time.Time
	for _, m := range o.Masters {
		p := r.Servers[m.Instance]
		if p.Status == nil {
			continue
		}
		if count := len(p.Status.Authorities); count > len(o.Authorities) || count == len(o.Authorities) && p.At.After(newest) {
			newest, o.Authorities = p.At, p.Status.Authorities // an etcd node knows fewer
		}
		for _, c := range p.Status.Certificates {
			if m.reports() && (o.Certificate == nil || c.NotAfter.Before(o.Certificate.NotAfter)) {
				o.Certificate = &Certificate{Certificate: c, Instance: m.Instance}
			}
		}
	}

	for _, a := range o.Authorities {
		if !a.NotAfter.IsZero() && a.NotAfter.Sub(now) < authorityNotice {
			o.problem("CA %s is valid only until %s: see `rekindle pki rotate --help`", a.Name, a.NotAfter.UTC().Format(time.DateOnly))
		}
	}
}
