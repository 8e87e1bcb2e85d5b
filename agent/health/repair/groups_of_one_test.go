package repair

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/aws/awstest"
)

// groupsOfOne is an Auto Scaling in which each instance has a group of its own, with the instance's name.
type groupsOfOne struct {
	mu     sync.Mutex
	marked map[string]bool
}

// RoundTrip implements http.RoundTripper.
func (s *groupsOfOne) RoundTrip(r *http.Request) (*http.Response, error) {
	asked, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	form, err := url.ParseQuery(string(asked))
	if err != nil {
		return nil, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	var body strings.Builder
	each := func(list, layout string) {
		for n := 1; form.Has(fmt.Sprint(list, ".member.", n)); n++ {
			id := form.Get(fmt.Sprint(list, ".member.", n))
			state := fmt.Sprintf("<InstanceId>%s</InstanceId><LifecycleState>InService</LifecycleState><HealthStatus>%s</HealthStatus>",
				id, map[bool]string{false: "Healthy", true: "Unhealthy"}[s.marked[id]])
			fmt.Fprintf(&body, "<member><AutoScalingGroupName>%s</AutoScalingGroupName>"+layout+"</member>", id, state)
		}
	}
	action := form.Get("Action")
	each("InstanceIds", "%s")
	each("AutoScalingGroupNames", "<DesiredCapacity>1</DesiredCapacity><Instances><member>%s</member></Instances>")
	if action == "SetInstanceHealth" {
		s.marked[form.Get("InstanceId")] = true
	}

	text := fmt.Sprintf("<%[1]sResponse><%[1]sResult><%[2]s>%[3]s</%[2]s></%[1]sResult></%[1]sResponse>",
		action, strings.TrimPrefix(action, "Describe"), body.String())
	return (&awstest.Answer{Code: http.StatusOK, Body: text}).RoundTrip(r)
}

// A database has one node in each zone, each in a group of its own. Three that fall silent in the same second have a common cause, and their
// disks have all replicas.
func TestGroupsOfOneAreNotReplacedTogether(t *testing.T) {
	scaling := &groupsOfOne{marked: map[string]bool{}}
	clients := awstest.Clients(t, scaling)
	play(t, 15, false, func(g *group) {
		ctx, stop := context.WithCancel(g.Context())
		defer stop()
		g.clients = clients
		g.lead(ctx, 1)

		g.setReady(corev1.ConditionUnknown, "i-1", "i-2", "i-3")
		pass(replaceAfter + time.Minute)

		scaling.mu.Lock()
		defer scaling.mu.Unlock()
		if len(scaling.marked) > 0 || !strings.Contains(g.warned(), "other Nodes are silent too") {
			g.Errorf("got %v marked and the warning %q, want none and the reason", scaling.marked, g.warned())
		}
	})
}
