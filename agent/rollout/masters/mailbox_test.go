package masters

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/rollout/annotation"
	"rekindle/agent/rollout/decision"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/rollouttest"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/internal/sleep"
)

var recordOfB = record.Record{Publications: []record.Listed{{Publication: assets.Publication{ID: "b"}}}}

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
		"silent Node, old report":    {node: "silent", role: "minion", age: record.ForgetAfter},
		"Node that reports":          {node: "alive", role: "minion"},
		"no Node in a role of Nodes": {node: "other", role: "minion"},
		"role without Nodes":         {node: "other", role: "bastion", wantRole: "bastion"},
		"no role":                    {node: "other"},
		"gone while it waited":       {node: "other", role: "bastion", runs: "a", age: record.ForgetAfter},
		"done long ago":              {node: "other", role: "bastion", runs: "b", age: time.Hour, wantRole: "bastion"},
	}
	for name, c := range cases {
		records := store.NewDir(t.TempDir())
		mail := annotation.Encode(&record.NodeReport{Role: c.role, Runs: c.runs, Why: "by mail", Seen: time.Now().Add(-c.age)})
		for node, text := range map[string]string{c.node: mail, "damaged": "no JSON"} {
			if err := store.Change(t.Context(), records, storekey.Reports("b")+node, func([]byte) ([]byte, error) { return []byte(text), nil }); err != nil {
				t.Fatal(err)
			}
		}

		seen := decision.Input{Workers: map[string]record.NodeReport{"alive": {Role: "minion"}, "silent": {Role: "minion", Silent: true}}}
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
	seen := decision.Input{Workers: map[string]record.NodeReport{"alive": {Role: "minion"}}}
	new(mailbox).add(t.Context(), unlistable{}, recordOfB, &seen)
	if seen.Workers != nil {
		t.Errorf("the workers are %v, want them unknown", seen.Workers)
	}
}

// distant is a store whose reads take 50 ms.
type distant struct{ store.Records }

func (d distant) Get(ctx context.Context, key string) ([]byte, store.Version, error) {
	if err := sleep.For(ctx, 50*time.Millisecond); err != nil {
		return nil, "", err
	}
	return d.Records.Get(ctx, key)
}

// After an outage of the API every minion has posted a report. The leader must go on deciding, and read them all in the end.
func TestMuchMailStopsNoDecision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const minions = 3000
		records, p := new(rollouttest.Records), numbered(1)
		mail := annotation.Encode(&record.NodeReport{Role: "minion", Request: &record.Request{Publication: p.Short()}, Seen: time.Now()})
		for i := range minions {
			if _, err := records.Put(t.Context(), fmt.Sprint(storekey.Reports(p.Short()), "i-", i), []byte(mail), ""); err != nil {
				t.Fatal(err)
			}
		}

		var decider Decider
		var rollouts record.Record
		for range 5 {
			var err error
			rollouts, err = decider.Decide(t.Context(), Round{Input: decision.Input{Instance: "master", Own: masterWith(p)}, Records: distant{records},
				Newest: func(context.Context) assets.Publication { return p }, Leading: &NodeView{}})
			if err != nil {
				t.Fatal(err)
			}
		}
		if got := rollouts.Roles["minion"].Waiting; got != minions {
			t.Errorf("%d minions wait, want %d", got, minions)
		}
	})
}

func TestMailIsAwaitedUnlessAllIsWell(t *testing.T) {
	well, stable := map[string]record.NodeReport{"a": {}}, record.Role{}
	stable.State = record.Stable
	for name, c := range map[string]struct {
		role          record.Role
		workers, mail map[string]record.NodeReport
		want          bool
	}{
		"all is well":             {role: stable, workers: well},
		"a roll-out":              {workers: well, want: true},
		"no Nodes":                {role: stable, want: true},
		"a silent Node":           {role: stable, workers: map[string]record.NodeReport{"a": {Silent: true}}, want: true},
		"a worker without a Node": {role: stable, workers: well, mail: map[string]record.NodeReport{"b": {}}, want: true},
	} {
		m := mailbox{reports: c.mail}
		if got := m.expectsMail(record.Record{Roles: map[string]record.Role{"minion": c.role}}, c.workers); got != c.want {
			t.Errorf("%s: expects mail: %t, want %t", name, got, c.want)
		}
	}
}

func numbered(serial int) assets.Publication {
	return assets.Publication{ID: fmt.Sprint("publication", serial), Serial: serial}
}

func masterWith(p assets.Publication) record.NodeReport {
	return record.NodeReport{Role: "master", Runs: p.Short()}
}
