package etcd_test

import (
	"testing"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/etcdtest"
	"rekindle/agent/plan"
)

// A rescue waits for every member that may have a vote, and a member stops for it only when it has no leader.
func TestMemberKnowsThatItsLeaderIsGone(t *testing.T) {
	for _, role := range []string{"learner", "voter"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			leader, left := startPair(t, role)
			member := plan.Etcd{Name: "main", Base: map[string]any{"listen-metrics-urls": left.ClientURL}}
			if !etcd.HasLeader(t.Context(), member) {
				t.Error("it has no leader while that runs")
			}

			leader.Kill()
			for start := time.Now(); etcd.HasLeader(t.Context(), member); time.Sleep(100 * time.Millisecond) {
				if time.Since(start) > 20*time.Second {
					t.Fatalf("it still has a leader: %v", etcd.Healthy(t.Context(), member))
				}
			}

			left.Kill()
			if !etcd.HasLeader(t.Context(), member) {
				t.Error("a member that may be starting counts as leaderless")
			}
		})
	}
}

// startPair returns a leader, and another member of its cluster.
func startPair(t *testing.T, role string) (leader, other *etcdtest.Member) {
	t.Helper()
	if role == "voter" {
		c := etcdtest.Start(t, 2, etcdtest.Options{Plaintext: true})
		if leader = c.Leader(t); leader == c.Members[0] {
			return leader, c.Members[1]
		}
		return leader, c.Members[0]
	}

	c := etcdtest.Start(t, 1, etcdtest.Options{Plaintext: true})
	leader, other = c.Members[0], c.New(t)
	if _, err := leader.Client(t).MemberAddAsLearner(t.Context(), []string{other.PeerURL}); err != nil {
		t.Fatal(err)
	}
	other.Join(t)
	return leader, other
}
