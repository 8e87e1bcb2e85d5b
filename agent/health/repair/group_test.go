package repair

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/aws"
	"rekindle/agent/aws/awstest"
	"rekindle/agent/config"
	"rekindle/agent/kube"
	"rekindle/agent/kube/kubetest"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/internal/latest"
)

// Realistic AWS timings for a replacement: the old instance terminates, then a new one boots until its Node is Ready.
const (
	ends   = 2 * time.Minute
	begins = 5 * time.Minute
	lag    = 90 * time.Second // until Auto Scaling reflects SetInstanceHealth
)

// group is an Auto Scaling group whose instances are Nodes and, if they are masters, members of etcd.
type group struct {
	*testing.T
	masters bool
	clients *aws.Clients
	records *flakyRecords
	server  *kubetest.Server
	client  *kube.Client

	mu            sync.Mutex
	size          int
	last          int
	instances     map[string]string // Healthy or Unhealthy
	members       []string          // etcd members; a terminated one stays until its replacement joins
	marked        []string          // instances marked unhealthy, in order
	told          map[string]time.Time
	away          int // replacements in progress
	most          int // peak of away
	suspended     string
	state         string // of the instances' lifecycle, as DescribeAutoScalingInstances reports it
	launchesFirst bool   // it terminates an unhealthy instance only when it is told to
	silent        bool   // Auto Scaling does not answer

	gossiping, reporting []string // instances that show these signs of life
	warnings             []string
	posted               []status.Warning // in every instance's bulletin
}

// flakyRecords is a store that can be made unreachable.
type flakyRecords struct {
	store.Records
	unreachable atomic.Bool
}

func (f *flakyRecords) Get(ctx context.Context, key string) ([]byte, store.Version, error) {
	if f.unreachable.Load() {
		return nil, "", syscall.ECONNRESET
	}
	return f.Records.Get(ctx, key)
}

func (f *flakyRecords) Put(ctx context.Context, key string, data []byte, was store.Version) (store.Version, error) {
	if f.unreachable.Load() {
		return "", syscall.ECONNRESET
	}
	return f.Records.Put(ctx, key, data, was)
}

// setRecord creates the record of replacements.
func (g *group) setRecord(text string) {
	if _, err := g.records.Put(g.Context(), storekey.Replacements, []byte(text), ""); err != nil {
		g.Fatal(err)
	}
}

func play(t *testing.T, size int, masters bool, story func(*group)) {
	t.Helper()
	g := &group{masters: masters, size: size, state: "InService", instances: map[string]string{}, told: map[string]time.Time{}}
	g.clients = awstest.Clients(t, g)
	synctest.Test(t, func(t *testing.T) {
		g.T, g.records = t, &flakyRecords{Records: store.NewDir(t.TempDir())}
		g.server, g.client = kubetest.New(t)
		for range size {
			g.launch()
		}
		story(g)
		g.mu.Lock()
		defer g.mu.Unlock()
		if most := max(1, size/10); g.most > most {
			t.Errorf("%d instances were away at once, %d may", g.most, most)
		}
	})
}

func (g *group) launch() {
	g.last++
	id := fmt.Sprintf("i-%d", g.last)
	g.instances[id] = "Healthy"
	g.members = append(g.members, id)
	n := corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: id}}
	n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	g.server.Put(g, "api/v1/nodes/"+id, n)
}

// replace terminates an unhealthy instance and launches a new one.
func (g *group) replace(id string) {
	time.Sleep(ends)
	g.mu.Lock()
	delete(g.instances, id)
	g.mu.Unlock()
	_ = g.client.Delete(context.Background(), kube.Nodes, "", id, metav1.DeleteOptions{})
	time.Sleep(begins)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.members = slices.DeleteFunc(g.members, func(m string) bool { return m == id })
	g.launch()
	g.away--
}

// shown returns the health status that Auto Scaling reports.
func (g *group) shown(id string) string {
	if time.Since(g.told[id]) < lag {
		return "Healthy"
	}
	return g.instances[id]
}

// RoundTrip implements http.RoundTripper, for Auto Scaling.
func (g *group) RoundTrip(r *http.Request) (*http.Response, error) {
	asked, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	form, err := url.ParseQuery(string(asked))
	if err != nil {
		return nil, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.silent {
		return nil, errors.New("no route to host")
	}
	var body strings.Builder
	switch form.Get("Action") {
	case "DescribeAutoScalingInstances":
		body.WriteString("<AutoScalingInstances>")
		for id := range g.instances {
			health := g.shown(id)
			fmt.Fprintf(&body, "<member><InstanceId>%s</InstanceId><AutoScalingGroupName>nodes</AutoScalingGroupName><LifecycleState>%s</LifecycleState>"+
				"<HealthStatus>%s</HealthStatus></member>", id, g.state, spelt(id, health))
		}
		body.WriteString("</AutoScalingInstances>")
	case "DescribeAutoScalingGroups":
		fmt.Fprintf(&body, "<AutoScalingGroups><member><AutoScalingGroupName>nodes</AutoScalingGroupName><DesiredCapacity>%d</DesiredCapacity><Instances>", g.size)
		for id := range g.instances {
			health := g.shown(id)
			fmt.Fprintf(&body, "<member><InstanceId>%s</InstanceId><LifecycleState>InService</LifecycleState><HealthStatus>%s</HealthStatus></member>", id, health)
		}
		body.WriteString("</Instances>")
		if g.suspended != "" {
			fmt.Fprintf(&body, "<SuspendedProcesses><member><ProcessName>%s</ProcessName></member></SuspendedProcesses>", g.suspended)
		}
		body.WriteString("</member></AutoScalingGroups>")
	case "SetInstanceHealth":
		if id := form.Get("InstanceId"); g.instances[id] == "Healthy" && form.Get("HealthStatus") == "Unhealthy" {
			g.instances[id], g.told[id] = "Unhealthy", time.Now()
			g.marked = append(g.marked, id)
			g.away++
			g.most = max(g.most, g.away)
			if !g.launchesFirst {
				go g.replace(id)
			}
		}
	case "TerminateInstanceInAutoScalingGroup":
		if id := form.Get("InstanceId"); g.launchesFirst && form.Get("ShouldDecrementDesiredCapacity") == "false" {
			g.launchesFirst = false
			go g.replace(id)
		}
	}
	text := fmt.Sprintf("<%[1]sResponse><%[1]sResult>%s</%[1]sResult></%[1]sResponse>", form.Get("Action"), body.String())
	return (&awstest.Answer{Code: http.StatusOK, Body: text}).RoundTrip(r)
}

// spares fakes member.Members.CheckRemoval. It requires all other members to be healthy.
func (g *group) spares(_ context.Context, id string) ([]string, string, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.masters {
		return nil, "", nil
	}
	for _, m := range g.members {
		if m != id && g.instances[m] == "" {
			return slices.Clone(g.members), "etcd main: 1 of the 2 other members are healthy", nil
		}
	}
	return slices.Clone(g.members), "", nil
}

// lead runs several Replacers at once, as when the old holder of a lease has not noticed losing it.
func (g *group) lead(ctx context.Context, masters int) {
	for range masters {
		r := &Replacer{Scaling: g.clients.AutoScaling(), Records: g.records, Client: g.client,
			Logger: slog.New(slog.DiscardHandler), Masters: g.spares,
			LastSign: g.lastSign, Silence: Silence{After: replaceAfter, Gossips: g.gossips, Posts: g.posts, Warn: g.warn}}

		seen := latest.New[map[string]*corev1.Node]()
		go kube.FollowAll(ctx, g.client, kube.Nodes, r.Logger, seen.Set)
		go r.Run(ctx, func() map[string]*corev1.Node {
			all, _, _ := seen.Get()
			return all
		})
	}
}

// inMemory returns a Recorder that writes no further file. Its heartbeats through days of virtual time would cost seconds.
func inMemory(t *testing.T) *status.Recorder {
	r := status.NewRecorder(filepath.Join(t.TempDir(), "status.json"), "v1", nil)
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	return r
}

func (g *group) all() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return strings.Join(g.marked, " ")
}

// three runs story with three masters and their agents. Two of them run a Replacer.
func three(t *testing.T, story func(g *group, masters []*patient)) {
	t.Helper()
	play(t, 3, true, func(g *group) {
		ctx, stop := context.WithCancel(g.Context())
		var masters []*patient
		for _, id := range []string{"i-1", "i-2", "i-3"} {
			masters = append(masters, g.watched(ctx, id, config.HealthReplace, silent))
		}
		g.lead(ctx, 2)
		pass(5 * time.Minute)
		story(g, masters)
		stop()
		for _, m := range masters {
			m.Background.Wait()
		}
		pass(ends + begins) // let pending replacements finish
	})
}

func (g *group) says(p *patient, want string) {
	g.Helper()
	text := p.warned(reasons.ReplacementAsked)
	for limit := time.Now().Add(5 * time.Minute); !strings.Contains(text, want) && time.Now().Before(limit); text = p.warned(reasons.ReplacementAsked) {
		pass(5 * time.Second)
	}
	g.Logf("at %s: %s", clock(time.Now()), text)
	if !strings.Contains(text, want) {
		g.Errorf("status says %q, want %q", text, want)
	}
}
