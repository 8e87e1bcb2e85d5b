package status_test

import (
	"testing"

	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/internal/released"
)

// The fields that every release wrote to status.json and peers.json still exist, with their types.
func TestReleasedFields(t *testing.T) {
	released.Check(t, "status.json field", released.Fields[status.Status]("json"))
	released.Check(t, "peers.json field", released.Fields[status.Peers]("json"))
}

// The reasons of every release still exist. Dashboards and scripts match on them.
func TestReleasedReasons(t *testing.T) {
	var have []string
	for _, explained := range reasons.All() {
		have = append(have, string(explained.Reason))
	}
	released.Check(t, "reason", have)
}
