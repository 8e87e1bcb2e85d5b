package storm

import (
	"testing"
	"testing/synctest"
	"time"

	"rekindle/test/fake/cloud"
	"rekindle/test/storm/witness"
)

func TestTerminationLastsUntilTheMachinesEnd(t *testing.T) {
	const toEnd = 3 * time.Second
	for count := 1; count <= 3; count++ {
		synctest.Test(t, func(t *testing.T) {
			s := withThreeMasters(t)
			defer s.Cloud.Settle()
			s.Cloud.Subscribe(cloud.Subscriber{OnTerminate: func(*cloud.Instance) { pass(t.Context(), toEnd) }})

			h := &Happening{Event: Event{Kind: "terminate-master"}}
			s.happen(t.Context(), h, terminate(masters, count))

			end := h.Span.From.Add(time.Duration(count) * toEnd)
			for at, want := range map[time.Time]bool{end: true, end.Add(toEnd): false} {
				if got := s.mayLoseRecord(witness.Span{From: at, To: at}); got != want {
					t.Errorf("%d masters: mayLoseRecord %s after the last one's end = %t, want %t", count, at.Sub(end), got, want)
				}
			}
		})
	}
}

func TestNoSecondMasterWaitsForTheVolume(t *testing.T) {
	for _, do := range []action{refresh(masters), resize(masters, 5)} {
		synctest.Test(t, func(t *testing.T) {
			s := &storm{World: &World{Cloud: cloud.New(cloud.Options{Region: "cn-north-1"})}, log: t.Logf}
			s.traits = Traits{"masters": "1", "volume": "on"}
			defer s.Cloud.Settle()
			if err := s.Cloud.CreateGroup(cloud.GroupSpec{Name: masters, Desired: 1, Subnets: s.subnets(masters)}); err != nil {
				t.Fatal(err)
			}
			volume := s.Cloud.CreateVolume(cloud.Volume{SizeGiB: 4})

			s.happen(t.Context(), &Happening{}, do)
			for _, i := range s.Cloud.Instances() {
				if i.Zone != volume.Zone {
					t.Errorf("a master was launched in %s, want only the volume's zone %s", i.Zone, volume.Zone)
				}
			}
			if got := s.Cloud.Group(masters).Living(); len(got) > 1 {
				t.Errorf("got the masters %v, want one at a time", got)
			}
		})
	}
}

func withThreeMasters(t *testing.T) *storm {
	t.Helper()
	c := cloud.New(cloud.Options{Region: "cn-north-1"})
	if err := c.CreateGroup(cloud.GroupSpec{Name: masters, Desired: 3}); err != nil {
		t.Fatal(err)
	}

	nodes := make([]witness.Node, 0, 3)
	for _, i := range c.Instances() {
		nodes = append(nodes, witness.Node{ID: i.ID, Group: masters})
	}
	return &storm{World: &World{Cloud: c, Nodes: func() []witness.Node { return nodes }}, log: t.Logf}
}
