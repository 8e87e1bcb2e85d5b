package simulation

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"reflect"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/assets"
	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/rollout/annotation"
	"rekindle/agent/rollout/decision"
	"rekindle/agent/rollout/masters"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/worker"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/agent/versions"
)

// connection is what the Coordinator holds between a Follower and Decide.
type connection struct {
	own     record.NodeReport // the Follower's last
	worker  *worker.Reporter
	decider *masters.Decider

	heartbeat time.Time // of its kubelet
	lastInput decisionInput
	lastTime  time.Time
}

// decisionInput lets the simulation skip decisions that repeat the last one.
type decisionInput struct {
	seen           decision.Input
	leads          bool
	newest         string
	records, nodes int // their writes
}

func (n *simNode) keepsRecord() bool {
	return isServerRole(n.role) && n.following && n.died.IsZero()
}

func (n *simNode) reachesAPI() bool {
	return n.w.apiWorks && n.started && n.defect() != cutsOff
}

// register does the part of the kubelet, and of the controller that watches its heartbeat.
func (n *simNode) register() {
	nodes, master := &n.w.api, n.role == "master"
	switch {
	case n.role == "etcd":
	case n.died.IsZero() && n.reachesAPI() && n.defect() != unitFails:
		n.heartbeat = time.Now()
		ready := corev1.ConditionTrue
		if !n.ends.IsZero() {
			ready = corev1.ConditionFalse
		}
		nodes.SetReady(n.name, master, ready)
	case n.w.apiWorks && nodes.Get(n.name) != nil && time.Since(n.heartbeat) > 40*time.Second:
		nodes.SetReady(n.name, master, corev1.ConditionUnknown)
	}
}

// read returns the record as Read does.
func (w *world) read() record.Record {
	r := w.record
	r.Running = w.running
	return r
}

// bootView returns what a booting agent reads. During an outage it has the mirror or its cache.
func (n *simNode) bootView() (record.View, bool) {
	w := n.w
	switch {
	case w.storeWorks():
		return w.misleadBoot(n, record.View{Newest: w.misread(w.manifest), Record: w.read()}), true
	case w.mirror != nil && (n.last != nil || !isServerRole(n.role)): // a new server needs the store for its keys and data
		w.occurred["boot reads the mirror"]++
		return record.View{Newest: w.mirror.Publication, Stale: true}, true
	case n.last != nil:
		return record.View{Newest: n.last.Publication, Stale: true}, true
	}
	return record.View{}, false
}

// Look implements Cluster.
func (n *simNode) Look(_ context.Context, unless string) (record.View, error) {
	w := n.w
	if !w.storeWorks() {
		return record.View{}, errOutage
	}

	view := record.View{Newest: w.misread(w.manifest)}
	if w.manifest.ID != unless {
		view.Record = w.read()
		view = w.misleadBoot(n, view)
	}
	n.looked = view.Newest
	return view, nil
}

// Report implements Cluster.
func (n *simNode) Report(ctx context.Context, own record.NodeReport, v record.View) record.Answer {
	w := n.w
	n.booting = own.Took() == ""
	if n.lie != nil {
		own = *n.lie
	}
	n.own = own
	if isServerRole(n.role) {
		return n.decider.Answer(own.Request)
	}

	l := worker.Link{Name: n.name, Registers: true, Patience: 30 * time.Minute, Records: &w.store, Own: w.api.Get(n.name), Patch: w.api.Patch}
	if !n.reachesAPI() {
		l.OwnError = errOutage
	}
	if !w.storeWorks() { // only the store heeds the context
		ctx = w.ended
	}
	writes := w.store.Writes()
	answer := n.worker.Report(ctx, l, own, v)
	w.occurred["report through the store"] += w.store.Writes() - writes

	n.reportedEnd = n.reportedEnd || !n.ends.IsZero() && l.OwnError == nil
	n.unattended = answer.Granted && !v.Record.Attended && n.replyTo(own.Request).Granted.IsZero()
	answer.Granted = answer.Granted && n.lie == nil
	return answer
}

// object returns the node's Node, or an empty one.
func (n *simNode) object() *corev1.Node {
	if own := n.w.api.Get(n.name); own != nil {
		return own
	}
	return new(corev1.Node)
}

func (n *simNode) replyTo(request *record.Request) annotation.Reply {
	return annotation.ReplyTo(n.object(), request)
}

// Lock implements Cluster, with the checks of checkRestart.
func (n *simNode) Lock(_ context.Context, what string, _ bool) (func(), error) {
	w := n.w
	if !isServerRole(n.role) {
		return func() {}, nil
	}
	if n.clumsy() || !w.storeWorks() || w.lock != nil && w.lock != n {
		w.occurred["Lock fails"]++
		return nil, errOutage
	}

	needed := slices.ContainsFunc(w.nodes, func(other *simNode) bool {
		return other != n && (other.role == n.role && !other.works() || w.running.Servers[other.name].Restarting != "")
	})
	if needed && n.ready() {
		return nil, errors.New("another server is down")
	}
	w.lock = n
	n.editRunning(func(s *versions.Server) { s.Restarting = what })
	return n.unlock, nil
}

func (n *simNode) unlock() {
	if n.w.lock == n {
		n.w.lock = nil
	}
}

// Settle implements Cluster.
func (n *simNode) Settle(context.Context, ...string) error {
	n.settled = true
	if !n.clumsy() {
		n.recordRunning()
	}
	if n.clumsy() || isServerRole(n.role) && (!n.w.storeWorks() || !n.ready()) {
		n.w.occurred["Settle fails"]++
		return errOutage
	}
	n.editRunning(func(s *versions.Server) { s.Restarting = "" })
	return nil
}

// resynced does what Coordinator.Complete and Resynced do.
func (n *simNode) resynced() {
	if !n.f.InTurn() {
		n.recordRunning()
	}
	if !n.f.InTurn() && n.ready() {
		n.editRunning(func(s *versions.Server) { s.Restarting = "" })
	}
	n.f.Notify(false)
}

// recordRunning writes a server's version, and forgets the servers that have been replaced.
func (n *simNode) recordRunning() {
	n.editRunning(func(s *versions.Server) {
		s.Etcd, s.Seen = "3.6.8", time.Now()
		if n.role == "master" {
			s.Kubernetes = semantic(n.minor)
		}
		maps.DeleteFunc(n.w.running.Servers, func(name string, other versions.Server) bool {
			gone := !slices.ContainsFunc(n.w.nodes, func(m *simNode) bool { return m.name == name })
			return gone && (n.role == "master" || other.Kubernetes == "")
		})
	})
}

func (n *simNode) editRunning(edit func(*versions.Server)) {
	if !isServerRole(n.role) || !n.w.storeWorks() {
		return
	}
	n.w.running.Servers = maps.Clone(n.w.running.Servers) // views share the old map
	s := n.w.running.Servers[n.name]
	edit(&s)
	n.w.running.Servers[n.name] = s
}

// led returns what the Node controller tells the leading master.
func (w *world) led() *masters.NodeView {
	l := &masters.NodeView{API: &w.api, Nodes: w.api.All(), Instances: map[string]nodecontroller.Identity{}}
	for _, n := range w.nodes {
		kind := kindOf(n.group)
		i := nodecontroller.Identity{Arch: kind.Arch, Zone: n.zone, Off: n.stopped && w.tagged}
		if w.tagged {
			i.Role, i.Pool = kind.Role, kind.Pool
		}
		l.Instances[n.name] = i
	}
	return l
}

// decide lets a server's Keeper decide.
func (w *world) decide(n *simNode, leads bool) {
	in := masters.Round{Input: decision.Input{Instance: n.name, Own: n.own, Limits: n.last.rollout}, Records: &w.store,
		Newest: func(context.Context) assets.Publication { return w.misread(w.manifest) }}
	if n.last.Short() == n.own.Took() {
		in.Runs = w.misread(n.last)
	}
	in.Dead = map[string]bool{}
	for _, other := range w.nodes {
		if !other.died.IsZero() && time.Since(other.died) > 15*time.Second {
			in.Dead[other.name] = true
		}
	}

	input := decisionInput{seen: in.Input, leads: leads, newest: w.manifest.ID, records: w.store.Writes(), nodes: w.api.Writes()}
	if time.Since(n.lastTime) < 30*time.Second && reflect.DeepEqual(input, n.lastInput) {
		return
	}
	n.lastInput, n.lastTime = input, time.Now()
	if leads {
		in.Leading = w.led()
	}

	was := w.read()
	w.misleadDecide(in.Leading)
	w.put(storekey.Running, w.running)
	writes := w.store.Writes()
	_, err := n.decider.Decide(w.ctx, in)
	w.must(err)
	if w.store.Writes() != writes {
		w.reload()
		w.distort()
		w.observeDecision(was)
		w.checkTurns(was)
		w.checkStable()
	}
	if leads {
		w.ledWith = w.record.Candidate().Serial
	}
}

// put saves a record, unless it is unchanged.
func (w *world) put(key string, record any) {
	w.must(store.Change(w.ctx, &w.store, key, func(was []byte) ([]byte, error) {
		data, err := json.MarshalIndent(record, "", " ")
		if bytes.Equal(data, was) {
			return nil, err
		}
		return data, err
	}))
}

// write saves the roll-out's record.
func (w *world) write(r record.Record) {
	w.put(storekey.Rollout, r)
	w.put(storekey.Running, w.running)
	w.reload()
}

// reload reads both records.
func (w *world) reload() {
	var err error
	w.record, err = record.Read(w.ctx, &w.store)
	w.must(err)
	w.running = w.record.Running
	if w.running.Servers == nil {
		w.running.Servers = map[string]versions.Server{}
	}
}
