package condemned

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/node/peer"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store/storekey"
)

const (
	terminated = "terminate i-old skip=true"
	completed  = "CONTINUE masters/down"
	both       = completed + ", " + terminated
)

func TestACondemnedSilentMachineIsEnded(t *testing.T) {
	for name, c := range map[string]struct {
		conditions
		within      time.Duration
		want, warns string
	}{
		"its hook is open":        {conditions{ec2: "running", lifecycle: "Terminating:Wait"}, 80 * time.Second, both, "has terminated it"},
		"it is deregistered":      {conditions{ec2: "running", lifecycle: "Terminating"}, 80 * time.Second, "", "wait for its group's load balancers"},
		"it ignores its shutdown": {conditions{ec2: "shutting-down"}, 80 * time.Second, terminated, "has terminated it"},
		"it is stopped":           {conditions{ec2: "stopped", lifecycle: "Terminating:Wait"}, 16 * time.Second, completed, ""},
		"another hook saves its disk": {
			conditions{ec2: "running", lifecycle: "Terminating:Wait", otherHook: true}, 5 * time.Minute, completed, "any other hook still holds it"},
		"another hook saves the disk of a stopped one": {
			conditions{ec2: "stopped", lifecycle: "Terminating:Wait", otherHook: true}, 5 * time.Minute, completed, "any other hook still holds it"},
		"its group has a retention policy": {
			conditions{ec2: "running", lifecycle: "Terminating:Wait", retains: true}, 5 * time.Minute, "", "has a retention policy"},
		"its group has suspended Terminate": {
			conditions{ec2: "stopped", lifecycle: "Terminating:Wait", suspended: "Terminate"}, 5 * time.Minute, "", "has suspended Terminate"},
		"the masters may not read its group": {
			conditions{ec2: "running", lifecycle: "Terminating:Wait", denied: []string{"DescribeAutoScalingGroups"}},
			100 * time.Second, "", "lacks autoscaling:DescribeAutoScalingGroups"},
		"the masters may not read the group of one that shuts down": {
			conditions{ec2: "shutting-down", denied: []string{"DescribeAutoScalingGroups"}}, 80 * time.Second, terminated, "has terminated it"},
		"the masters may not terminate": {
			conditions{ec2: "running", lifecycle: "Terminating:Wait", denied: []string{"TerminateInstances"}},
			80 * time.Second, completed, "lacks ec2:TerminateInstances"},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(w *world) {
				w.hang()
				pass(3 * time.Minute)
				w.change(func(now *conditions) { *now = c.conditions })
				pass(c.within)
				if got := w.done(); got != c.want || !strings.Contains(w.warnings(), c.warns) {
					t.Errorf("got %q and the warnings %s, want %q and %q", got, w.warnings(), c.want, c.warns)
				}
			})
		})
	}
}

// The group launches first, so it waits for the successor, which waits for the old master's end.
func TestAnUnhealthyMasterThatBlocksItsSuccessor(t *testing.T) {
	const asked = "group terminates i-old decrement=false, " + both
	for name, c := range map[string]struct {
		conditions
		members     int
		lag         time.Duration // of its deltas
		booting     bool          // its status has no member yet
		warning     reasons.Reason
		want, warns string
	}{
		"the store has its writes":      {members: 1, want: asked},
		"other members have its writes": {members: 2, lag: time.Hour, want: asked},
		"nothing has its writes":        {members: 1, lag: time.Hour, warns: "the store may lack writes"},
		"it hung early in a boot":       {members: 1, booting: true, warns: "no report says"},
		"it has audit records":          {members: 2, warning: reasons.AuditLogNotUploaded, warns: "save the audit log"},
		"replacements are suspended":    {members: 1, conditions: conditions{suspended: "ReplaceUnhealthy"}},
		"no successor is launched":      {members: 1, conditions: conditions{successor: "InService"}},
		"it is in Standby":              {members: 1, conditions: conditions{lifecycle: "Standby"}},
		"it answers":                    {members: 1, conditions: conditions{answers: true}},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(w *world) {
				if c.members > 1 {
					w.addMember()
				}
				if !c.booting {
					w.victim.Recorder.Etcd("main", func(e *status.Etcd) { e.Delta = &status.EtcdDelta{Proved: time.Now().Add(-c.lag)} })
				}
				if c.warning != "" {
					w.victim.Recorder.Warn(c.warning, "", "it is so")
				}
				pass(bulletin.ServerInterval + 5*time.Second)

				w.hang()
				w.change(func(now *conditions) {
					*now = c.conditions
					now.ec2, now.lifecycle, now.unhealthy = "running", cmp.Or(c.lifecycle, "InService"), true
				})
				pass(2 * time.Minute)
				if got := w.done(); got != c.want || !strings.Contains(w.warnings(), c.warns) {
					t.Errorf("got %q and the warnings %s, want %q and %q", got, w.warnings(), c.want, c.warns)
				}
			})
		})
	}
}

func TestNothingElseIsEnded(t *testing.T) {
	wrongGroup := func(w *world) { w.change(func(c *conditions) { c.answers = false }) }
	in := func(ec2, lifecycle string) func(*world) {
		return func(w *world) { w.change(func(c *conditions) { c.ec2, c.lifecycle = ec2, lifecycle }) }
	}
	hang, condemn := (*world).hang, (*world).condemn

	for name, steps := range map[string][]func(*world){
		"a hung machine in service":                  {hang},
		"a stopped machine in service":               {hang, in("stopped", "InService")},
		"a machine in standby":                       {hang, in("running", "Standby")},
		"a machine that its group retains":           {hang, in("running", "Terminating:Retained")},
		"a long drain":                               {condemn},
		"a long drain behind a wrong security group": {condemn, wrongGroup},
		"a machine whose agent is stopped":           {condemn, func(w *world) { w.stopVictim() }},
		"a machine that cannot reach the store":      {condemn, func(w *world) { w.change(func(c *conditions) { c.cutOff = victim }) }},
		"an outage of S3":                            {condemn, wrongGroup, func(w *world) { w.change(func(c *conditions) { c.storeDown = true }) }},
		"a store that refuses writes":                {condemn, wrongGroup, func(w *world) { w.change(func(c *conditions) { c.readOnly = true }) }},
		"an outage of EC2":                           {condemn, hang, func(w *world) { w.change(func(c *conditions) { c.awsDown = true }) }},
		"a judge that is cut off":                    {condemn, wrongGroup, func(w *world) { w.change(func(c *conditions) { c.cutOff = judge }) }},
		"a machine that gossips": {condemn, hang, func(w *world) {
			w.terminator.Others.Set([]peer.Status{{Peer: peer.Peer{Instance: victim}, State: peer.Suspect, Mode: "gossip"}}, nil)
		}},
		"a bulletin without a time": {condemn, hang, func(w *world) {
			w.put(storekey.Bulletin(victim), bulletin.Bulletin{NodeCounts: new(bulletin.NodeCounts)})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(w *world) {
				for _, step := range steps {
					step(w)
				}
				pass(12 * time.Minute)
				if got := w.done(); got != "" {
					t.Errorf("got %q, want no call", got)
				}
			})
		})
	}
}

func (w *world) put(key string, b bulletin.Bulletin) {
	b.Status = new(status.Status)
	data, err := json.Marshal(b)
	if err == nil {
		_, err = bucket{world: w, of: victim}.Put(w.Context(), key, data, "")
	}
	if err != nil {
		w.Fatal(err)
	}
}

// Only the store shows that the machine lives, and faults follow each other closely. Once it hangs, it is ended all the same.
func TestFaultsBehindAWrongSecurityGroup(t *testing.T) {
	seeds := uint64(100)
	if testing.Short() {
		seeds = 5
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			play(t, func(w *world) {
				random, calm := rand.New(rand.NewPCG(seed, 83)), conditions{ec2: "running", lifecycle: "Terminating:Wait"}
				upTo := func(d time.Duration) { pass(time.Duration(random.Int64N(int64(d)))) }
				for range 12 {
					fault := random.IntN(5)
					w.change(func(c *conditions) {
						*c = calm
						c.storeDown, c.readOnly, c.awsDown = fault == 0, fault == 1, fault == 2
						c.cutOff = map[int]string{3: judge}[fault]
					})
					if fault == 4 { // the agent restarts
						w.stopVictim()
						upTo(15 * time.Second)
						_, w.stopVictim = w.post(victim)
						pass(3 * time.Second)
						continue
					}
					upTo(3 * time.Minute)
					w.change(func(c *conditions) { *c = calm })
					upTo(30 * time.Second)
				}
				if got := w.done(); got != "" {
					w.Fatalf("got %q while the machine lives, want no call", got)
				}

				w.hang()
				pass(90 * time.Second)
				if got := w.done(); got != both {
					t.Errorf("got %q after it hung, want %q", got, both)
				}
			})
		})
	}
}

func TestTheLeaderEndsMinions(t *testing.T) {
	play(t, func(w *world) {
		w.hang()
		w.terminator.Recorder.Ready()
		pass(time.Minute)
		w.mu.Lock()
		clear(w.objects)
		w.asked = 0
		w.mu.Unlock()
		w.condemn()
		pass(time.Minute)
		w.change(func(*conditions) {
			if w.asked > 0 {
				t.Errorf("got %d requests from a ready master without silent Nodes, want none", w.asked)
			}
		})

		silent := &corev1.Node{Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionUnknown}}}}
		w.terminator.SilentNodes.Observe(w.Context(), map[string]*corev1.Node{"n": silent}, map[string]nodecontroller.Identity{"n": {Instance: victim}})
		for range 3 { // it is cut off, and says so
			w.put(bulletin.TroubleKey(victim, time.Now().Add(24*time.Hour), false), bulletin.Bulletin{Written: time.Now()})
			pass(bulletin.TroubleInterval + time.Minute)
		}
		if got := w.done(); got != "" {
			w.Fatalf("got %q while it reports trouble, want no call", got)
		}

		pass(3 * time.Minute)
		if got := w.done(); got != both {
			t.Errorf("got %q after its reports stopped, want %q", got, both)
		}
	})
}

func TestAnswers(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.TLS, server.Config.ErrorLog = &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert}, log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	frozen, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0") // the kernel accepts for it
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Close()
	serving, hanging := netip.MustParseAddrPort(server.Listener.Addr().String()), netip.MustParseAddrPort(frozen.Addr().String())

	if !Answers(t.Context(), []netip.AddrPort{hanging, serving}) {
		t.Error("got no answer from a server with an unknown certificate, want one")
	}
	server.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if Answers(ctx, []netip.AddrPort{hanging, serving}) {
		t.Error("got an answer from a frozen program or a closed port, want none")
	}
}
