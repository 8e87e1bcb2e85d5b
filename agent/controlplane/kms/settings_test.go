package kms

import (
	"testing"

	"rekindle/agent/node"
	"rekindle/agent/plan"
)

// A patch or an overlay can set the prefix too. Below another one, a scan finds no Secret and releases keys that are in use.
func TestPrefixIsTheAPIServers(t *testing.T) {
	for flags, want := range map[string]string{
		"--secure-port=443":   "/registry",
		"--etcd-prefix=/prod": "/prod",
	} {
		manifest := plan.File{Path: "/etc/kubernetes/manifests/kube-apiserver.yaml",
			Content: "spec: {containers: [{command: [kube-apiserver, " + flags + "]}]}"}
		n := &node.Node{Inputs: new(node.Inputs), Want: &plan.Plan{Files: []plan.File{manifest}}}

		if got := SettingsOf(n).Prefix; got != want {
			t.Errorf("with %s, the prefix is %s, want %s", flags, got, want)
		}
	}
}
