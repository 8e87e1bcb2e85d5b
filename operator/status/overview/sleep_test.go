package overview

import (
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"rekindle/agent/aws"
	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/operator/etcd/admin"
)

func TestAsleepMeansThatNothingIsWrong(t *testing.T) {
	at := time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)
	stopped := at.AddDate(0, 0, -60)
	for name, c := range map[string]struct {
		change func(*Records)
		want   State
	}{
		"all is well":                 {func(*Records) {}, Asleep},
		"a successor is wanted":       {func(r *Records) { r.Refreshes[0].DesiredCapacity = new(int32(1)) }, Down},
		"the groups are unknown":      {func(r *Records) { r.Refreshes = nil }, Down},
		"the master still runs":       {func(r *Records) { r.Machines["i-a"] = Machine{State: aws.Running} }, Down},
		"a pool still runs":           {func(r *Records) { r.Refreshes[1].Instances = make([]types.Instance, 2) }, Degraded},
		"the master has not closed":   {func(r *Records) { r.Closure = etcd.Closure{} }, Degraded},
		"the closure is an older one": {func(r *Records) { r.Closure.Generation = 1 }, Degraded},
		"the last write is missing":   {func(r *Records) { r.Closure.Revision++ }, Degraded},
	} {
		masters := types.AutoScalingGroup{Tags: []types.TagDescription{{Key: new(roleTag), Value: new("master")}}}
		state := admin.StoreState{Record: &etcd.Lineage{UID: "u", Generation: 2, State: etcd.Running}, Newest: &backup.Entry{Taken: stopped}}
		r := Records{
			Servers:   map[string]Posted{"i-a": {Instance: "i-a", At: stopped}},
			Machines:  map[string]Machine{"i-a": {State: aws.NotFound}},
			Etcd:      []EtcdRecords{{Cluster: "main", StoreState: state, Reach: &admin.Reach{Revision: 7, Until: stopped}}},
			Refreshes: []GroupRefresh{{AutoScalingGroup: masters}, {}},
			Closure:   etcd.Closure{UID: "u", Generation: 2, Revision: 7, At: stopped},
		}
		c.change(&r)
		if got := r.Summarise(at); got.State != c.want {
			t.Errorf("%s: got %s with %q, want %s", name, got.State, got.Problems, c.want)
		}
	}
}
