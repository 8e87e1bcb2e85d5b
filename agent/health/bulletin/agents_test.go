package bulletin

import (
	"strings"
	"testing"

	"rekindle/agent/node/peer"
	"rekindle/agent/status"
	"rekindle/internal/released"
)

func TestUnsupportedAgents(t *testing.T) {
	master := func(agent string, counts *NodeCounts) Bulletin {
		return Bulletin{Status: &status.Status{Agent: status.Agent{Version: agent}, Identity: status.Identity{Role: "master"}}, NodeCounts: counts}
	}
	seesMinion := func(agent string) *NodeCounts {
		return Count([]peer.Status{{Peer: peer.Peer{Instance: "i-m", Role: "minion", Version: agent}, State: peer.Alive}}, nil)
	}
	withoutNames := &NodeCounts{Groups: []Group{{Role: "master", Agent: "0.1.0", Count: 2}, {Role: "minion", Agent: "2c20964965fb", Count: 9}}}

	for want, servers := range map[string]map[string]Bulletin{
		"but i-m runs a5a9b47af37e: upgrade to " + released.LastVersion + " first": {
			"i-a": master(released.LastVersion, seesMinion("a5a9b47af37e")),
			"i-b": master(released.LastVersion, seesMinion("a5a9b47af37e")),
		},
		"but i-a runs 0.1.0, i-b runs 0.1.0, nodes of the role minion run 2c20964965fb: ": {
			"i-a": master("0.1.0", withoutNames),
			"i-b": master("0.1.0", withoutNames),
		},
	} {
		if got := UnsupportedAgents(servers); !strings.Contains(got, want) {
			t.Errorf("got %q, want it to contain %q", got, want)
		}
	}

	supported := map[string]Bulletin{
		"i-a": master("v0.0.0-test", seesMinion("unknown")),
		"i-b": master("e6c0506-dirty", seesMinion(released.LastVersion)),
		"i-c": {},
	}
	if got := UnsupportedAgents(supported); got != "" {
		t.Errorf("the last release and development builds: got %q, want no message", got)
	}
}
