package overview

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/internal/human"
	"rekindle/operator/etcd/admin"
)

// maxCauses is how many different troubles the screen shows. The JSON has all that were read.
const maxCauses = 5

// sections words the parts of an overview, with ages as of now.
type sections struct{ now time.Time }

// Print writes the overview for people.
func (o Overview) Print(w io.Writer) {
	p, page := sections{o.At}, &human.Page{Color: human.Colors(w)}
	color := map[State]string{Healthy: human.Green, Degraded: human.Yellow, Down: human.Red, Asleep: human.Green}[o.State]
	fmt.Fprintf(page, "%s: %s\n", page.Paint(human.Bold+";"+color, strings.ToUpper(string(o.State))), human.Join(" in ", o.Cluster, o.Store))
	page.Beside("problems", o.Problems)
	page.Beside("asleep", p.sleep(o.Sleep))
	page.Beside("masters", p.masters(o.Masters))
	page.Beside("absent", p.absent(o.Absent))
	page.Beside("etcd", p.etcd(o.Etcd))
	page.Beside("nodes", p.nodes(o.Nodes))
	page.Beside("trouble", p.troubles(o.Troubles, o.MoreTroubles))
	page.Beside("logs", p.logs(o))
	page.Beside("groups", p.refreshes(o.Refreshes))
	page.Beside("Kubernetes", p.kubernetes(o.Kubernetes))
	page.Beside("inventory", p.inventory(o))
	page.Beside("roll-out", p.rollout(o))
	page.Beside("certificates", p.certificates(o))
	page.Beside("notes", o.Notes)
	fmt.Fprint(w, page)
}

func (p sections) ago(t time.Time) string {
	if t.IsZero() {
		return "never"
	}
	return admin.Age(p.now, t)
}

func (p sections) masters(all []Node) []string {
	if len(all) == 0 {
		return nil
	}
	rows := [][]string{{"INSTANCE", "ROLE", "ZONE", "AGENT", "STATE", "SEEN"}}
	var said []status.Warning
	sayers := map[status.Warning][]string{} // masters often say the same
	for _, n := range all {
		rows = append(rows, []string{n.Instance, cmp.Or(n.Role, "-"), cmp.Or(n.Zone, "-"), cmp.Or(n.Agent, "-"), n.State, p.ago(n.Seen)})
		for _, w := range n.remarks() {
			w.Since = time.Time{}
			if sayers[w] == nil {
				said = append(said, w)
			}
			sayers[w] = append(sayers[w], n.Instance)
		}
	}

	lines := human.Align(rows)
	for _, w := range said {
		lines = append(lines, explained(human.List(sayers[w]...), string(w.Reason), w.Message, w.Hint)...)
	}
	return lines
}

// remarks returns why the node is not ready and, while it reports, its warnings.
func (n Node) remarks() (all []status.Warning) {
	if n.Reason != "" {
		all = append(all, status.Warning{Reason: reasons.Reason(n.Reason), Message: n.Message, Hint: n.Hint})
	}
	if n.reports() {
		all = append(all, n.Warnings...)
	}
	return all
}

// explained returns a line for a reason, and one for its remedy.
func explained(who, reason, message, hint string) []string {
	lines := []string{human.Join(": ", who, reason, message)}
	if hint != "" {
		lines = append(lines, "  what to do: "+hint)
	}
	return lines
}

func (p sections) etcd(all []Etcd) (lines []string) {
	for _, e := range all {
		lineage := cmp.Or(human.When(e.Unknown != "", "the lineage cannot be read"), "no lineage")
		if e.State != "" {
			lineage = human.List(fmt.Sprint("generation ", e.Generation), human.Count(len(e.Members), "member", "members"),
				human.When(e.State != "running", e.State), human.When(e.Leader != "", "led by "+e.Leader))
		}
		lines = append(lines, e.Cluster+": "+lineage)

		if e.Reach != nil {
			lines = append(lines, fmt.Sprintf("  %s, the newest %s; writes are stored up to %s (revision %d)",
				human.Count(e.Backups, "backup", "backups"), p.ago(e.Taken), p.ago(e.Reach.Until), e.Reach.Revision))
		}
		switch {
		case e.Drill == nil:
			lines = append(lines, "  no test restore yet")
		case e.Drill.Failed != "":
			lines = append(lines, fmt.Sprintf("  the test restore %s failed: %s", p.ago(e.Drill.At), e.Drill.Failed))
		default:
			lines = append(lines, fmt.Sprintf("  the test restore %s took %s", p.ago(e.Drill.At), human.Seconds(e.Drill.Seconds)))
		}
	}
	return lines
}

func (p sections) nodes(n *Nodes) []string {
	if n == nil {
		return nil
	}
	rows := [][]string{{"ROLE", "COUNT", "STATE", "KUBELET", "AGENT", ""}}
	for _, g := range n.Groups {
		names := strings.Join(g.Names, " ") + human.When(len(g.Names) > 0 && g.Count > len(g.Names), " ...")
		state := g.State + human.When(g.Pressure, ", under pressure") + human.When(g.Failing != "", ", fails "+g.Failing)
		rows = append(rows, []string{cmp.Or(g.Role, "-"), fmt.Sprint(g.Count), state, cmp.Or(g.Kubelet, "-"), cmp.Or(g.Agent, "-"), names})
	}
	source := fmt.Sprintf("counted by %s %s", n.By, p.ago(n.Seen)) + human.When(!n.Kubernetes, " from gossip, not from the list of Nodes") +
		human.When(n.Outdated, "; that master no longer reports")
	lines := human.Align(rows)
	if pods := n.PodNetworks; pods.Capacity > 0 {
		lines = append(lines, fmt.Sprintf("kubernetes.podCIDRs: %s has room for %s, %d taken%s", pods.Network,
			human.Count(pods.Capacity, "node", "nodes"), pods.Taken, human.When(pods.Taken >= pods.Capacity, ", so a new node cannot run pods")))
	}
	return append(lines, source)
}

// troubles prints the newest node of each role and reason, and counts the others.
func (p sections) troubles(all []Node, more int) (lines []string) {
	for causes := 0; len(all) > 0; causes++ {
		if causes == maxCauses {
			more += len(all)
			break
		}
		n, before := all[0], len(all)
		all = slices.DeleteFunc(slices.Clone(all), func(other Node) bool { return other.Role == n.Role && other.Reason == n.Reason })

		what := "did not boot"
		switch {
		case n.Booted:
			what = n.State
		case n.State == string(status.StateBooting):
			what = "still boots"
		}
		alike := human.When(before-len(all) > 1, fmt.Sprintf(", and %d more like it", before-len(all)-1))
		who := fmt.Sprintf("%s (%s)%s", n.Instance, human.List(n.Role, what, human.When(!n.reports(), n.State), p.ago(n.Seen)), alike)
		lines = append(lines, explained(who, n.Reason, n.Message, n.Hint)...)
	}

	if more > 0 {
		lines = append(lines, fmt.Sprintf("and %d older ones", more))
	}
	return lines
}

func (p sections) rollout(o Overview) []string {
	s := o.Rollout
	if s == nil {
		return nil
	}
	published := human.When(!s.Newest.Time.IsZero(), "published "+p.ago(s.Newest.Time))
	lines := []string{human.List("publication "+cmp.Or(s.Newest.String(), "none"), published, human.When(!s.Paused.IsZero(), "paused")) + ": " + s.Result}
	for _, r := range s.Roles {
		if s.Seen && r.Waiting > 0 {
			lines = append(lines, human.Join(": ", fmt.Sprintf("%s: %s, %d of %d done", r.Role, r.State, r.Done, r.Done+r.Waiting), r.Why))
		}
	}
	for _, r := range s.Refusals {
		lines = append(lines, human.Join(": ", r.Role, "refused", r.Why))
	}
	for _, note := range s.Notes {
		lines = append(lines, note.Message)
	}
	return lines
}

func (p sections) certificates(o Overview) (lines []string) {
	var authorities []string
	for _, a := range o.Authorities {
		if !a.NotAfter.IsZero() || a.Rotating {
			until := human.When(!a.NotAfter.IsZero(), "until "+a.NotAfter.UTC().Format(time.DateOnly))
			authorities = append(authorities, human.Join(" ", a.Name, until, human.When(a.Rotating, "(rotating)")))
		}
	}
	if len(authorities) > 0 {
		lines = append(lines, "CAs: "+human.List(authorities...))
	}
	if c := o.Certificate; c != nil {
		lines = append(lines, fmt.Sprintf("the masters' first to expire: %s on %s, until %s", c.Path, c.Instance, c.NotAfter.UTC().Format(time.DateOnly)))
	}
	return lines
}
