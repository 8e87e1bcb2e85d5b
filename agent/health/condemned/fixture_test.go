package condemned

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/aws/awstest"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/node"
	"rekindle/agent/status"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

const (
	judge  = "i-new"
	victim = "i-old"

	lineage = `{"version":1,"uid":"u","token":"t","generation":1,"state":"running","holder":{"instance":"i-old"},
"members":[{"name":"i-old","instance":"i-old","peerURL":"https://old:2380","clientURL":"https://old:2379"}]}`
)

var errOutage = errors.New("no route to host")

// conditions are what a story changes.
type conditions struct {
	ec2, lifecycle string // the victim's states
	answers        bool   // on its ports
	denied         []string

	unhealthy, otherHook, retains bool
	suspended                     string
	successor                     string // its lifecycle state, if it is not Pending:Wait

	awsDown, storeDown, readOnly bool
	cutOff                       string // the instance that cannot reach the store
}

// world has a master that is judged, and its waiting successor. Both run the product's Poster.
type world struct {
	*testing.T
	terminator *Terminator
	victim     *node.Base
	stopVictim func()

	mu sync.Mutex
	conditions
	objects map[string]object
	calls   []string // that change something
	asked   int      // requests to AWS
}

type object struct {
	data []byte
	at   time.Time
}

func play(t *testing.T, story func(*world)) {
	t.Helper()
	w := &world{conditions: conditions{ec2: "running", lifecycle: "InService", answers: true}}
	clients := awstest.Clients(t, w)
	synctest.Test(t, func(t *testing.T) {
		w.T, w.objects = t, map[string]object{storekey.Lineage("main"): {data: []byte(lineage)}}
		w.victim, w.stopVictim = w.post(victim)
		b, stopPosting := w.post(judge)
		w.terminator = &Terminator{Base: b, Settings: Settings{Hook: "down", API: "https://own:6443"}, Self: judge, Clients: clients,
			Store: bucket{world: w, of: judge}, SilentNodes: new(SilentNodes), Answers: w.answer}

		ctx, stop := context.WithCancel(t.Context())
		b.Background.Go(func() { w.terminator.Run(ctx) })
		defer func() {
			stop()
			b.Background.Wait()
			stopPosting()
			w.stopVictim()
		}()
		pass(time.Minute)
		story(w)
	})
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// post starts the Poster of a server's agent.
func (w *world) post(instance string) (b *node.Base, stop func()) {
	root := w.TempDir()
	b = node.New(root, "test", nil, slog.New(slog.DiscardHandler), false)
	b.Recorder = status.NewRecorder(filepath.Join(root, "status.json"), "test", b.Logger)
	p := &bulletin.Poster{Base: b}
	p.SetStore(bucket{world: w, of: instance}, instance)
	p.Serve(true)

	ctx, cancel := context.WithCancel(w.Context())
	var posting sync.WaitGroup
	posting.Go(func() { p.Run(ctx) })
	return b, sync.OnceFunc(func() {
		cancel()
		posting.Wait()
		if err := b.Recorder.Close(); err != nil {
			w.Error(err)
		}
	})
}

func (w *world) change(edit func(*conditions)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	edit(&w.conditions)
}

// hang stops all of the victim's programs.
func (w *world) hang() {
	w.stopVictim()
	w.change(func(c *conditions) { c.answers = false })
}

// addMember gives etcd a second member.
func (w *world) addMember() {
	const second = `"members":[{"name":"i-new","instance":"i-new","peerURL":"https://new:2380","clientURL":"https://new:2379"},`
	w.mu.Lock()
	defer w.mu.Unlock()
	w.objects[storekey.Lineage("main")] = object{data: []byte(strings.Replace(lineage, `"members":[`, second, 1))}
}

func (w *world) condemn() { w.change(func(c *conditions) { c.lifecycle = "Terminating:Wait" }) }

// done returns the calls that have changed something, without repeats.
func (w *world) done() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return strings.Join(w.calls, ", ")
}

func (w *world) warnings() string { return fmt.Sprint(w.terminator.Recorder.Snapshot().Warnings) }

func (w *world) answer(context.Context, []netip.AddrPort) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.answers
}

// RoundTrip implements http.RoundTripper, for EC2 and Auto Scaling.
func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	form, err := url.ParseQuery(string(body))
	if err != nil {
		return nil, err
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.asked++
	if w.awsDown {
		return nil, errOutage
	}
	return w.serve(form).RoundTrip(r)
}

func (w *world) serve(form url.Values) *awstest.Answer {
	action, result := form.Get("Action"), ""
	refuse := func(code string) *awstest.Answer {
		return &awstest.Answer{Code: http.StatusBadRequest, Body: "<ErrorResponse><Error><Code>" + code + "</Code></Error></ErrorResponse>"}
	}
	note := func(call string) {
		if !slices.Contains(w.calls, call) {
			w.calls = append(w.calls, call)
		}
	}

	switch {
	case slices.Contains(w.denied, action) && action == "TerminateInstances":
		return awstest.Refusal(http.StatusForbidden, "UnauthorizedOperation")
	case slices.Contains(w.denied, action):
		return refuse("AccessDenied")
	case action == "DescribeInstances":
		result = fmt.Sprintf(`<reservationSet><item><instancesSet><item><instanceId>%s</instanceId><privateIpAddress>192.0.2.1</privateIpAddress>
<instanceState><name>%s</name></instanceState><tagSet><item><key>%s</key><value>masters</value></item></tagSet>
</item></instancesSet></item></reservationSet>`, victim, w.ec2, "aws:autoscaling:groupName")
	case action == "DescribeAutoScalingGroups":
		result = w.describeGroup()
	case action == "TerminateInstanceInAutoScalingGroup":
		note("group terminates " + form.Get("InstanceId") + " decrement=" + form.Get("ShouldDecrementDesiredCapacity"))
		w.lifecycle, result = "Terminating:Wait", "<"+action+"Result/>"
	case action == "TerminateInstances":
		note("terminate " + form.Get("InstanceId.1") + " skip=" + form.Get("SkipOsShutdown"))
	case w.lifecycle != "Terminating:Wait":
		return refuse("ValidationError")
	default:
		note(form.Get("LifecycleActionResult") + " " + form.Get("AutoScalingGroupName") + "/" + form.Get("LifecycleHookName"))
		result = "<" + action + "Result/>"
		if !w.otherHook {
			w.ec2, w.lifecycle = map[string]string{"running": "shutting-down", "stopped": "terminated"}[w.ec2], "Terminating:Proceed"
		}
	}
	return &awstest.Answer{Code: http.StatusOK, Body: fmt.Sprintf("<%[1]sResponse>%s</%[1]sResponse>", action, result)}
}

func (w *world) describeGroup() string {
	health, abandoned := "Healthy", "terminate"
	if w.unhealthy {
		health = "Unhealthy"
	}
	if w.retains {
		abandoned = "retain"
	}

	const member = "<member><InstanceId>%s</InstanceId><LifecycleState>%s</LifecycleState><HealthStatus>%s</HealthStatus></member>"
	members := fmt.Sprintf(member+member, victim, w.lifecycle, health, judge, cmp.Or(w.successor, "Pending:Wait"), "Healthy")
	return fmt.Sprintf(`<DescribeAutoScalingGroupsResult><AutoScalingGroups><member>
<AutoScalingGroupName>masters</AutoScalingGroupName><Instances>%s</Instances>
<SuspendedProcesses><member><ProcessName>%s</ProcessName></member></SuspendedProcesses>
<InstanceLifecyclePolicy><RetentionTriggers><TerminateHookAbandon>%s</TerminateHookAbandon></RetentionTriggers></InstanceLifecyclePolicy>
</member></AutoScalingGroups></DescribeAutoScalingGroupsResult>`, members, cmp.Or(w.suspended, "AZRebalance"), abandoned)
}

// bucket is the store, as one instance reaches it. Its clock is a day ahead, and has whole seconds.
type bucket struct {
	store.Store
	*world
	of string
}

func (b bucket) isAway() bool { return b.storeDown || b.cutOff == b.of }

func (b bucket) Get(_ context.Context, key string) ([]byte, store.Version, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	found, there := b.objects[key]
	switch {
	case b.isAway():
		return nil, "", errOutage
	case !there:
		return nil, "", store.ErrAbsent
	}
	return found.data, "1", nil
}

func (b bucket) Put(_ context.Context, key string, data []byte, _ store.Version) (store.Version, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.isAway() || b.readOnly {
		return "", errOutage
	}
	b.objects[key] = object{data: data, at: time.Now().Add(24 * time.Hour).Truncate(time.Second)}
	return "1", nil
}

func (b bucket) Blobs(_ context.Context, prefix string) (all []store.Blob, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.isAway() {
		return nil, errOutage
	}
	for key, found := range b.objects {
		if strings.HasPrefix(key, prefix) {
			all = append(all, store.Blob{Key: key, Modified: found.at})
		}
	}
	return all, nil
}
