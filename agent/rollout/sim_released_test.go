package rollout

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"rekindle/agent/controlplane/nodecontroller"
)

// release is the version of a node's agent.
type release string

const (
	current   release = ""
	releaseA5 release = "a5a9b47a" // asks for turns, and goes back
	release1D release = "1dc4a70"  // takes the newest publication at its start, and asks nobody
)

// releasedAgent is the state of an agent of release a5a9b47a: see agent/restart at that commit.
type releasedAgent struct {
	good, wanted *simPublication
	trying       time.Time
	refusal      *Verdict
	request      *Request
	restarted    string
}

func (n *simNode) stepAsReleased() {
	o := &n.old
	if n.w.storeWorks() && (!n.up || n.release == releaseA5 && o.trying.IsZero() && time.Now().After(n.nextSync)) {
		n.nextSync = time.Now().Add(n.w.between(resyncTime*9/10, resyncTime*11/10))
		n.resyncAsReleased()
	}

	switch {
	case !o.trying.IsZero():
		n.judgeAsReleased()
	case o.wanted != nil:
		n.askAsReleased()
	}
	if n.reachesAPI() {
		n.annotate(AnnotationRestarted, o.restarted)
		n.annotate(AnnotationRestart, encode(o.request))
		n.annotate(AnnotationRefused, encode(o.refusal))
	}
}

// annotate sets an annotation of the node's Node, if it has one.
func (n *simNode) annotate(name, text string) {
	if own := n.w.api.Get(n.name); own != nil && own.Annotations[name] != text {
		n.w.must(n.w.api.Patch(n.w.ctx, n.name, object{"metadata": object{"annotations": object{name: text}}}))
	}
}

// annotated returns the request on the node's Node, and whether the Node has a turn for any request.
func (n *simNode) annotated() (request *Request, hasTurn bool) {
	reply := nodecontroller.Annotated[Reply](n.object(), AnnotationTurn)
	return nodecontroller.Annotated[Request](n.object(), AnnotationRestart), reply != nil && !reply.Since.IsZero()
}

// resyncAsReleased reads the manifest. A machine that boots takes it without a turn.
func (n *simNode) resyncAsReleased() {
	o, p := &n.old, n.w.manifest
	if o.refusal != nil && o.refusal.Publication == p.Short() {
		p = o.good
	} else {
		o.refusal = nil
	}
	minor, err := n.plan(p)
	if err != nil {
		return
	}

	n.up, n.following, o.wanted = true, true, nil
	switch {
	case !n.started || n.release == release1D:
		n.tryAsReleased(p, minor)
	case n.changes(p, minor):
		o.wanted = p
	default:
		n.last, o.request = p, nil
		o.trying = time.Now()
	}
	if o.trying.IsZero() || o.good == nil {
		n.recordRunning()
	}
}

func (n *simNode) tryAsReleased(p *simPublication, minor int) {
	n.w.occurred["release "+string(n.release)+" takes a publication"]++
	_ = n.run(p, minor) // judgeAsReleased sees the failure
	if n.release == releaseA5 {
		n.old.wanted, n.old.trying = nil, time.Now()
	}
}

// askAsReleased waits for a turn. A Node that is not ready does not wait.
func (n *simNode) askAsReleased() {
	o, p := &n.old, n.old.wanted
	refused, granted := "", false
	if isServerRole(n.role) {
		refused = n.w.running.Refused[p.Short()]
		if refused == "" {
			_, err := n.Lock(n.w.ctx, "kubelet.service")
			granted = err == nil
		}
	} else if n.reachesAPI() {
		if o.request == nil || o.request.Publication != p.Short() {
			o.request = &Request{What: "kubelet.service", Publication: p.Short(), Asked: time.Now()}
		}
		reply := n.replyTo(o.request)
		granted = !reply.Granted.IsZero() || !n.works() || reply == Reply{} && time.Since(o.request.Asked) > answerTimeout
		if reply.Refused != "" {
			refused = reply.Waits
		}
	}

	if refused != "" && o.good != nil {
		o.refusal, o.wanted, o.request = &Verdict{Publication: p.Short(), Why: refused}, nil, nil
	}
	if !granted || o.wanted == nil {
		return
	}
	if minor, err := n.plan(p); err == nil {
		n.tryAsReleased(p, minor)
	} else {
		n.unlock()
	}
}

// judgeAsReleased accepts a publication or goes back. This release blames the publication for an outage too.
func (n *simNode) judgeAsReleased() {
	o, p := &n.old, n.last
	switch {
	case n.ready() && time.Since(o.trying) > settleTime+2*tick:
		if o.request != nil && o.request.Publication == p.Short() {
			o.restarted = p.Short()
		}
		o.good, o.trying, o.request = p, time.Time{}, nil
		n.w.passed[groupContent{n.group, p.gives[n.group]}] = true
		n.unlock()
		_ = n.Settle(n.w.ctx) // the next resync tries again
		if isServerRole(n.role) && n.w.storeWorks() && !slices.Contains(n.w.running.Healthy, p.ID) {
			n.w.running.Healthy = append(slices.Clip(n.w.running.Healthy), p.ID)
		}
	case time.Since(o.trying) < trialLimit && n.defect() != unitFails:
	case o.good == nil || o.good == p:
		o.trying = time.Time{}
		n.unlock()
	default:
		n.w.note("released agent goes back", "%s from %s", n.name, p.Short())
		o.refusal, o.trying = &Verdict{Publication: p.Short(), Why: n.name + " was unhealthy"}, time.Now()
		p.excused[n.role] = true
		if isServerRole(n.role) {
			n.w.refuseAsReleased(o.refusal)
		}
		if minor, err := n.plan(o.good); err == nil {
			_ = n.run(o.good, minor)
		}
	}
}

// refuseAsReleased records a refusal, which binds all roles.
func (w *world) refuseAsReleased(v *Verdict) {
	p := w.find(v.Publication)
	if p == nil || !w.storeWorks() || w.running.Refused[v.Publication] != "" {
		return
	}
	p.excused["master"] = true
	refused := map[string]string{v.Publication: v.Why}
	maps.Copy(refused, w.running.Refused)
	w.running.Refused = refused
}

// scheduleAsReleased answers the workers as ScheduleRestarts did, one at a time.
func (w *world) scheduleAsReleased() {
	workers := slices.DeleteFunc(slices.Clone(w.nodes), func(n *simNode) bool { return isServerRole(n.role) })
	slices.SortFunc(workers, func(a, b *simNode) int { return cmp.Compare(a.name, b.name) })
	refused, active := map[string]string{}, false
	for _, n := range workers {
		if v := nodecontroller.Annotated[Verdict](n.object(), AnnotationRefused); v != nil {
			refused[v.Publication] = v.Why
			w.refuseAsReleased(v)
		}
		request, hasTurn := n.annotated()
		active = active || request != nil && hasTurn
	}

	for _, n := range workers {
		request, hasTurn := n.annotated()
		switch {
		case request == nil:
			n.annotate(AnnotationTurn, "")
		case !n.replyTo(request).Since.IsZero():
		case !hasTurn && refused[request.Publication] != "":
			n.annotate(AnnotationTurn, encode(&Reply{For: request.Asked, Waits: refused[request.Publication], Refused: request.Publication}))
		case !hasTurn && active:
			n.annotate(AnnotationTurn, encode(&Reply{For: request.Asked, Waits: "others have their turn"}))
		default:
			w.occurred["released master gives a turn"]++
			n.annotate(AnnotationTurn, encode(&Reply{For: request.Asked, Since: time.Now(), Granted: time.Now()}))
			active, n.oldTurn = true, request.Asked
		}
	}
}
