package machine

import (
	"testing"

	"rekindle/agent/node/nodetest"
)

func TestAnotherIdentityRestartsTheAgent(t *testing.T) {
	var s Services
	s.supervised.Set(nodetest.Planned(t, "minion", ""), nil)
	for more, want := range map[string]bool{
		"discovery: {gossip: {port: 4001}}":              false,
		"store: s3://other/prod":                         true,
		"kubelet: {extraArgs: {register-node: 'false'}}": true,
	} {
		if got := s.NeedsRestart(nodetest.Planned(t, "minion", more)); got != want {
			t.Errorf("%s: the agent restarts: %t, want %t", more, got, want)
		}
	}
}
