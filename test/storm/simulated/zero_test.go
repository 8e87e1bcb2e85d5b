package simulated

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"rekindle/test/lab/keyspace"
	"rekindle/test/lab/node"
	"rekindle/test/storm/witness/wait"
)

// The group ends all three masters, with the default settings of etcd. One's agent is down, so its instance outlasts the others' work,
// and a client goes on writing through its member for as long as that acknowledges anything.
func TestScaleToZeroWithAnAgentDownLosesNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("takes minutes")
	}
	for _, discovery := range []string{"gossip", "route53"} {
		t.Run(discovery, func(t *testing.T) { scaleToZero(t, openWithHook(t, discovery)) })
	}
}

func scaleToZero(t *testing.T, l *lab) {
	cluster := l.Etcd("main")
	l.resize(t, 3)

	for _, leads := range []bool{true, false} {
		down := l.master(t, leads)
		client, err := cluster.Dial(down)
		if err != nil {
			t.Fatal(err)
		}
		if err := down.Kill(); err != nil {
			t.Fatal(err)
		}

		prefix, written := fmt.Sprintf("/written/%t/", leads), make(chan int64, 1)
		go func() {
			count := int64(0)
			for ; client.Ctx().Err() == nil; time.Sleep(20 * time.Millisecond) {
				if _, err := client.Put(client.Ctx(), fmt.Sprint(prefix, count), ""); err == nil {
					count++
				}
			}
			written <- count
		}()

		if err := l.Cloud.SetDesired("master", 0); err != nil {
			t.Fatal(err)
		}
		l.await(t, 2)
		time.Sleep(30 * time.Second) // stands for the hook's timeout; the other master needs less to leave
		l.Cloud.Terminate(down.ID)
		l.await(t, 0)
		_ = client.Close()
		acknowledged := <-written

		l.resize(t, map[bool]int{true: 3, false: 1}[leads])
		if client, err = cluster.Dial(l.Nodes()...); err != nil {
			t.Fatal(err)
		}
		state, err := keyspace.Read(t.Context(), client, prefix)
		_ = client.Close()
		lost := max(0, acknowledged-int64(state.Keys))
		if err != nil || lost > 0 || acknowledged == 0 {
			t.Fatalf("%d of %d acknowledged writes are lost, error %v; want none", lost, acknowledged, err)
		}
		t.Logf("measured: with an agent down (the leader's: %t), %d of %d acknowledged writes are lost", leads, lost, acknowledged)
	}
}

// master returns the master that leads etcd, or one that follows.
func (l *lab) master(t *testing.T, leads bool) (found *node.Node) {
	t.Helper()
	isLeader := func(n *node.Node) bool {
		s, err := n.Status()
		return err == nil && len(s.Etcd) > 0 && s.Etcd[0].Leads
	}
	wait.Within(t, time.Minute, "a leader", func() error {
		all := l.Nodes()
		leader := slices.IndexFunc(all, isLeader)
		if leader < 0 {
			return fmt.Errorf("none of %v leads", node.IDs(all))
		}
		if found = all[leader]; !leads {
			found = all[(leader+1)%len(all)]
		}
		return nil
	})
	return found
}

// await waits until at most so many instances are left.
func (l *lab) await(t *testing.T, count int) {
	t.Helper()
	wait.Within(t, 3*time.Minute, "masters to end", func() error {
		if all := l.Nodes(); len(all) > count {
			return fmt.Errorf("%v are left", node.IDs(all))
		}
		return nil
	})
}
