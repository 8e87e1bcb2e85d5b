package podnet

import (
	"bytes"
	"testing"
)

// A plugin that Istio has appended stays, also when the agent changes its own.
func TestChainedPluginsStay(t *testing.T) {
	config := func(mtu int) []byte {
		data, err := Network{Node: "i-1", MTU: mtu, Pods: prefixes("10.0.0.0/24")}.Config()
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	old := bytes.Replace(config(1500), []byte("\n  ]\n}"), []byte(`, {"type": "istio-cni", "ambient_enabled": true}]}`), 1)

	next, err := withChained(config(9001), old)
	if n, own := Parse(next); err != nil || !own || n.MTU != 9001 || bytes.Count(next, []byte("ambient_enabled")) != 1 {
		t.Errorf("%v\n%s", err, next)
	}
	if again, err := withChained(config(9001), next); err != nil || !bytes.Equal(again, next) {
		t.Errorf("the second write differs: %v\n%s", err, again)
	}
	if alone, err := withChained(config(9001), nil); err != nil || !bytes.Equal(alone, config(9001)) {
		t.Errorf("without an old file: %v\n%s", err, alone)
	}
}
