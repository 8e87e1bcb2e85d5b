package rollout

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"reflect"
	"slices"
	"time"

	"rekindle/agent/running"
)

// connection is what lies between a Follower and Decide: the Coordinator, the Node and the mailbox.
type connection struct {
	own      Report // the Follower's last
	bounded  Report
	decided  decided
	lastSeen Seen // with lastData and lastTime, it lets the simulation skip decisions that repeat the last one
	lastData []byte
	lastTime time.Time

	registered  bool      // it has a Node
	heartbeat   time.Time // of its kubelet
	annotated   Report
	reply       Reply
	unreachable time.Time
	hasPosted   bool // a request
	mail        map[string]Report
}

func (n *simNode) keepsRecord() bool {
	return isServerRole(n.role) && n.release == current && n.following && n.died.IsZero()
}

func (n *simNode) reachesAPI() bool {
	return n.w.apiWorks && n.started && n.defect() != cutsOff
}

// register does the kubelet's part.
func (n *simNode) register() {
	if !n.reachesAPI() || n.defect() == unitFails {
		return
	}
	if !n.registered {
		n.registered, n.annotated = true, Report{Role: n.role, Released: true}
	}
	n.heartbeat = time.Now()
}

// read returns the record as Read does.
func (w *world) read() Record {
	r := w.record
	r.running = w.running
	return r
}

// bootView returns what a booting agent reads. During an outage it has the mirror or its cache.
func (n *simNode) bootView() (View, bool) {
	w := n.w
	switch {
	case w.storeWorks():
		return w.misleadBoot(n, View{Newest: w.misread(w.manifest), Record: w.read()}), true
	case w.mirror != nil && (n.last != nil || !isServerRole(n.role)): // a new server needs the store for its keys and data
		w.occurred["boot reads the mirror"]++
		return View{Newest: w.mirror.Publication, Stale: true}, true
	case n.last != nil:
		return View{Newest: n.last.Publication, Stale: true}, true
	}
	return View{}, false
}

// Look implements Cluster.
func (n *simNode) Look(_ context.Context, unless string) (View, error) {
	switch w := n.w; {
	case !w.storeWorks():
		return View{}, errOutage
	case w.manifest.ID == unless:
		return View{Newest: w.misread(w.manifest)}, nil
	default:
		return w.misleadBoot(n, View{Newest: w.misread(w.manifest), Record: w.read()}), nil
	}
}

// Report implements Cluster, as Coordinator.report does.
func (n *simNode) Report(_ context.Context, own Report, v View) Answer {
	if n.lie != nil {
		own = *n.lie
	}
	if !reflect.DeepEqual(own, n.own) {
		n.own, n.bounded = own, own.bounded()
	}
	if !isServerRole(n.role) {
		return n.reportAsWorker(n.bounded, v)
	}
	if own.Request != nil && reflect.DeepEqual(n.decided.request, n.bounded.Request) {
		return n.decided.answer
	}
	return Answer{}
}

func (n *simNode) replyTo(request *Request) Reply {
	if request == nil || !n.reply.For.Equal(request.Asked) {
		return Reply{}
	}
	return n.reply
}

func (n *simNode) reportAsWorker(own Report, v View) Answer {
	if n.registered && n.reachesAPI() {
		n.annotated, n.unreachable = own, time.Time{}
		reply := n.replyTo(own.Request)
		n.unanswered = own.Request != nil && reply == Reply{} && !v.Record.Attended && time.Since(own.Request.Asked) > answerTimeout
		return Answer{Granted: n.lie == nil && (!reply.Granted.IsZero() || n.unanswered), Waits: reply.Waits}
	}

	if n.unreachable.IsZero() {
		n.unreachable = time.Now()
	}
	cutOff := time.Since(n.unreachable)
	n.unanswered = own.Request != nil && !v.Record.Attended && cutOff > 30*time.Minute
	posts := v.Record.Attended && cutOff > postAfter && (own.Request != nil || n.hasPosted) && n.w.storeWorks()
	if !posts || n.lie != nil {
		return Answer{Granted: n.unanswered && n.lie == nil}
	}

	n.w.occurred["report through the store"]++
	own.Seen, n.hasPosted = time.Now().Truncate(renewAfter), own.Request != nil
	n.mail = map[string]Report{v.Newest.Short(): own}
	turn, has := n.w.record.Roles[n.role].Turns[n.name]
	return Answer{Granted: n.f.awaits(own.Request) && has && turn.Of == own.Request.publication()}
}

// Lock implements Cluster, with the checks of checkRestart.
func (n *simNode) Lock(_ context.Context, what string) (func(), error) {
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
	n.editRunning(func(s *running.Server) { s.Restarting = what })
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
	n.editRunning(func(s *running.Server) { s.Restarting = "" })
	return nil
}

// resynced does what Coordinator.Complete and Resynced do.
func (n *simNode) resynced() {
	if !n.f.InTurn() {
		n.recordRunning()
	}
	if !n.f.InTurn() && n.ready() {
		n.editRunning(func(s *running.Server) { s.Restarting = "" })
	}
	n.f.Notify(false)
}

// recordRunning writes a server's version, and forgets the servers that have been replaced.
func (n *simNode) recordRunning() {
	n.editRunning(func(s *running.Server) {
		s.Etcd, s.Seen = "3.6.8", time.Now()
		if n.role == "master" {
			s.Kubernetes = semantic(n.minor)
		}
		maps.DeleteFunc(n.w.running.Servers, func(name string, other running.Server) bool {
			gone := !slices.ContainsFunc(n.w.nodes, func(m *simNode) bool { return m.name == name })
			return gone && (n.role == "master" || other.Kubernetes == "")
		})
	})
}

func (n *simNode) editRunning(edit func(*running.Server)) {
	if !isServerRole(n.role) || !n.w.storeWorks() {
		return
	}
	n.w.running.Servers = maps.Clone(n.w.running.Servers) // views share the old map
	s := n.w.running.Servers[n.name]
	edit(&s)
	n.w.running.Servers[n.name] = s
}

// see returns what a server passes to Decide.
func (w *world) see(n *simNode, leads bool) Seen {
	seen := Seen{Instance: n.name, Newest: w.misread(w.manifest), Limits: n.last.rollout}
	if n.own.Role != "" {
		seen.Own = n.bounded
	}
	if n.last.Short() == seen.Own.Runs {
		seen.Runs = w.misread(n.last)
	}
	if !leads {
		return seen
	}

	box := mailbox{of: w.record.Candidate().Short(), read: time.Now(), reports: map[string]Report{}}
	seen.Workers = map[string]Report{}
	for _, other := range w.nodes {
		if r, posted := other.mail[box.of]; posted {
			box.reports[other.name] = r
		}
		if !other.registered || other.role == "etcd" {
			continue
		}
		seen.Nodes++
		if other.role != "master" {
			r := other.annotated
			r.Began, r.Silent = other.replyTo(r.Request).Granted, time.Since(other.heartbeat) > 40*time.Second
			r.Down = r.Down || r.Silent
			seen.Workers[other.name] = r
		}
	}
	box.add(w.ctx, nil, w.record, &seen)
	return seen
}

// decide does what server.decide does.
func (w *world) decide(n *simNode, leads bool) {
	seen := w.see(n, leads)
	if time.Since(n.lastTime) < 30*time.Second && bytes.Equal(n.lastData, w.data) && reflect.DeepEqual(seen, n.lastSeen) {
		return
	}
	n.lastSeen, n.lastData, n.lastTime = seen, w.data, time.Now()
	n.lastSeen.Workers = maps.Clone(seen.Workers)

	was := w.read()
	next, answers := Decide(w.misleadDecide(was, seen), seen, time.Now())
	if !reflect.DeepEqual(w.record, w.pristine) || !maps.Equal(seen.Workers, n.lastSeen.Workers) {
		w.violate(argumentsStay, "in a decision of %s", n.name)
	}
	w.write(w.distort(next))
	w.observeDecision(was, seen, answers)

	n.decided = decided{request: seen.Own.Request, answer: answers[n.name]}
	for _, other := range w.nodes {
		if leads && !isServerRole(other.role) {
			other.answer(answers[other.name])
		}
	}

	why := ""
	if refusals := w.read().Refusals(next.Candidate().Short()); len(refusals) > 0 {
		why = refusals[0].Why
	}
	w.running.SetRollout(next.Find(next.Roles[n.role].Stable).ID, next.Candidate().Short(), why)
}

// answer writes the reply to a worker's Node. Drains take no time.
func (n *simNode) answer(answer Answer) {
	request := n.annotated.Request
	switch {
	case request == nil || answer == Answer{}:
		n.reply = Reply{}
	case answer.Refused:
		n.reply = Reply{For: request.Asked, Waits: answer.Waits, Refused: request.Of}
	case !answer.Granted:
		n.reply = Reply{For: request.Asked, Waits: answer.Waits}
	case n.replyTo(request).Granted.IsZero():
		n.reply, n.oldTurn = Reply{For: request.Asked, Since: time.Now(), Granted: time.Now()}, false
	}
}

// write saves the record, and reads it back.
func (w *world) write(r Record) {
	data, err := json.Marshal(r)
	if !bytes.Equal(data, w.data) {
		w.data, w.record, w.pristine = data, Record{}, Record{}
		w.must(errors.Join(err, json.Unmarshal(data, &w.record), json.Unmarshal(data, &w.pristine)))
	}
}
