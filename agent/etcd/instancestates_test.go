package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

// account fakes DescribeInstances, with one instance per page.
type account struct {
	states map[string]types.InstanceStateName
	asked  [][]string
	err    error
}

func (a *account) describe(_ context.Context, in *ec2.DescribeInstancesInput, _ ...func(*ec2.Options)) (*ec2.DescribeInstancesOutput, error) {
	if a.err != nil {
		return nil, a.err
	}
	ids := in.Filters[0].Values
	a.asked = append(a.asked, ids)
	page, _ := strconv.Atoi(aws.ToString(in.NextToken)) // empty for the first page
	ids = slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return a.states[id] == "" })
	out := new(ec2.DescribeInstancesOutput)
	if page < len(ids) {
		state := &types.InstanceState{Name: a.states[ids[page]]}
		out.Reservations = []types.Reservation{{Instances: []types.Instance{{InstanceId: &ids[page], State: state}}}}
		out.NextToken = aws.String(fmt.Sprint(page + 1))
	}
	return out, nil
}

func TestInstanceStates(t *testing.T) {
	a := &account{states: map[string]types.InstanceStateName{
		"i-self": "running", "i-pending": "pending", "i-ending": "shutting-down", "i-dead": "terminated", "i-stopping": "stopping", "i-stopped": "stopped",
	}}
	w := &InstanceStates{Self: "i-self", Describe: a.describe}
	states, err := w.Query(t.Context(), []string{"i-pending", "i-ending", "i-dead", "i-stopping", "i-stopped", "i-dead", "unknown", "operator"})
	if err != nil {
		t.Fatal(err)
	}
	for id := range a.states {
		if states.Gone[id] != (id == "i-dead") || states.Stopped[id] != (id == "i-stopped") {
			t.Errorf("%s: gone %t, stopped %t", id, states.Gone[id], states.Stopped[id])
		}
	}
	if want := []string{"i-dead", "i-ending", "i-pending", "i-self", "i-stopped", "i-stopping"}; !slices.Equal(a.asked[0], want) || len(a.asked) != len(want)+1 {
		t.Errorf("asked for %v in %d pages", a.asked[0], len(a.asked))
	}
}

// An instance that EC2 does not find counts as gone only after an uninterrupted missingFor. During that time EC2 must find the local
// instance, and the liveness check must not hear from the missing one.
func TestMissingInstance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &account{states: map[string]types.InstanceStateName{"i-self": "running"}}
		w := &InstanceStates{Self: "i-self", Describe: a.describe}
		gone := func() bool {
			t.Helper()
			states, err := w.Query(t.Context(), []string{"i-x"})
			if err != nil {
				t.Fatal(err)
			}
			return states.Gone["i-x"]
		}
		for range 4 {
			if gone() {
				t.Fatal("gone too soon")
			}
			time.Sleep(missingFor/4 - time.Second)
		}
		time.Sleep(2 * time.Minute)
		if gone() {
			t.Fatal("gone, and nobody asked for a while")
		}
		a.states["i-x"] = "running" // it was launched just now
		if gone() {
			t.Fatal("gone, and it runs")
		}
		delete(a.states, "i-x")
		if gone() {
			t.Fatal("two absences were added up")
		}
		lasts := func(d time.Duration) {
			t.Helper()
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(min(time.Minute, time.Until(end))) {
				if gone() {
					t.Fatal("gone too soon")
				}
			}
		}
		lasts(missingFor - time.Second)
		heard := true
		w.own.SetLivenessCheck(func(string) (bool, bool) { return heard, true })
		lasts(missingFor + time.Minute)
		heard = false
		lasts(missingFor - time.Minute) // since the last sign of life
		time.Sleep(time.Minute)
		if !gone() {
			t.Fatal("not found for long, heard by nobody, and not gone")
		}
	})
}

// A terminated instance stays gone when EC2 forgets it, about an hour later.
func TestTerminatedInstance(t *testing.T) {
	a := &account{states: map[string]types.InstanceStateName{"i-self": "running", "i-x": "terminated"}}
	w := &InstanceStates{Self: "i-self", Describe: a.describe}
	for range 2 {
		if states, err := w.Query(t.Context(), []string{"i-x"}); err != nil || !states.Gone["i-x"] || !states.Terminated["i-x"] {
			t.Errorf("%+v, %v", states, err)
		}
		delete(a.states, "i-x")
	}
}

// With a wrong account, region or permission, EC2 does not even find the local instance. Query then reports no instance as gone.
func TestInstanceStatesWithoutSelf(t *testing.T) {
	a := &account{states: map[string]types.InstanceStateName{"i-x": "terminated"}}
	w := &InstanceStates{Self: "i-self", Describe: a.describe}
	if states, err := w.Query(t.Context(), []string{"i-x"}); err == nil || !strings.Contains(err.Error(), "i-self") || len(states.Gone) > 0 {
		t.Errorf("%v, %v", states, err)
	}
	a.err = errors.New("403 UnauthorizedOperation")
	if states, err := w.Query(t.Context(), []string{"i-x"}); !errors.Is(err, a.err) || !strings.Contains(err.Error(), "ec2:DescribeInstances") || len(states.Gone) > 0 {
		t.Errorf("%v, %v", states, err)
	}
}
