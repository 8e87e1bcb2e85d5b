package rollout

import (
	"context"
	"errors"
	"testing"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/store"
)

var recordOfB = Record{Publications: []Listed{{Publication: assets.Publication{ID: "b"}}}}

// Any worker can write any report to the store, so one counts only where no Node says otherwise.
func TestMailbox(t *testing.T) {
	cases := map[string]struct {
		node       string
		role, runs string
		age        time.Duration
		wantRole   string // "" if the report must not count
	}{
		"silent Node":                {node: "silent", role: "minion", wantRole: "minion"},
		"silent Node, another role":  {node: "silent", role: "gpu", wantRole: "minion"},
		"silent Node, old report":    {node: "silent", role: "minion", age: forgetAfter},
		"Node that reports":          {node: "alive", role: "minion"},
		"no Node in a role of Nodes": {node: "other", role: "minion"},
		"role without Nodes":         {node: "other", role: "bastion", wantRole: "bastion"},
		"no role":                    {node: "other"},
		"gone while it waited":       {node: "other", role: "bastion", runs: "a", age: forgetAfter},
		"done long ago":              {node: "other", role: "bastion", runs: "b", age: time.Hour, wantRole: "bastion"},
	}
	for name, c := range cases {
		records := store.NewDir(t.TempDir())
		mail := encode(&Report{Role: c.role, Runs: c.runs, Why: "by mail", Seen: time.Now().Add(-c.age)})
		for node, text := range map[string]string{c.node: mail, "damaged": "no JSON"} {
			if err := store.Change(t.Context(), records, mailPrefix("b")+node, func([]byte) ([]byte, error) { return []byte(text), nil }); err != nil {
				t.Fatal(err)
			}
		}

		seen := Seen{Workers: map[string]Report{"alive": {Role: "minion"}, "silent": {Role: "minion", Silent: true}}}
		new(mailbox).add(t.Context(), records, recordOfB, &seen)
		got := seen.Workers[c.node]
		if counts := got.Why == "by mail"; counts != (c.wantRole != "") || counts && got.Role != c.wantRole {
			t.Errorf("%s: got %+v, want the role %q", name, got, c.wantRole)
		}
	}
}

type unlistable struct{ store.Records }

func (unlistable) List(context.Context, string, int) ([]string, error) {
	return nil, errors.New("503 SlowDown")
}

// A turn must not end only because the master cannot read the node's report.
func TestMailboxThatCannotBeRead(t *testing.T) {
	seen := Seen{Workers: map[string]Report{"alive": {Role: "minion"}}}
	new(mailbox).add(t.Context(), unlistable{}, recordOfB, &seen)
	if seen.Workers != nil {
		t.Errorf("the workers are %v, want them unknown", seen.Workers)
	}
}
