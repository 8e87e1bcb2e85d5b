package agent

import (
	"errors"
	"io/fs"
	"reflect"
	"testing"

	"rekindle/agent/etcd/member"
	"rekindle/agent/lifecycle"
	"rekindle/agent/node"
	"rekindle/agent/node/nodetest"
)

// A setting that got lost on the way could store backups without their KMS key, or remove them early.
func TestNextAgentReadsTheAppliedSettings(t *testing.T) {
	a, was := idleAgent(t), nodetest.Planned(t, "master", `
etcd: {backup: {kmsKey: alias/backups, interval: 5m, keep: {all: 48h}}, replica: {store: s3://other/prod}}
pki: {kmsKey: alias/keys}
lifecycle: {terminationHook: down}
files: [{path: /etc/odd, content: "\t \n\n  yes: no\r\n"}]
`)
	errSave := a.SaveApplied(t.Context(), was)
	now, err := a.ReadApplied()
	if err = errors.Join(errSave, err); err != nil {
		t.Fatal(err)
	}

	settings := func(n *node.Node) any {
		return withCloud(n, member.SettingsOf(n), lifecycle.SettingsOf(n), n.Config.PKI, n.Config.Timeouts, n.Facts.Instance, n.Config.Files)
	}
	if got, want := settings(now), settings(was); !reflect.DeepEqual(got, want) {
		t.Errorf("got\n%+v\nwant\n%+v", got, want)
	}

	errSave = a.SaveApplied(t.Context(), nodetest.Planned(t, "minion", ""))
	if _, err := a.ReadApplied(); errSave != nil || !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without etcd: got %v and %v, want nothing to resume", errSave, err)
	}
}
