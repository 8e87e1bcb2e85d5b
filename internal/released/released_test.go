package released

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestMissing(t *testing.T) {
	const list = "verb: run\nflag: run --once\nverb: up\n"

	got, err := missing(list, "verb", []string{"run", "new"})
	want := `verb "up": got none, want it as in release ` + LastVersion
	if err != nil || len(got) != 1 || !strings.HasPrefix(got[0], want) {
		t.Errorf("got %q and error %v, want only %q", got, err, want)
	}

	if _, err := missing(list, "verbs", nil); err == nil {
		t.Error("a kind that is not listed: got no error, want one")
	}
}

func TestFields(t *testing.T) {
	type unit struct {
		Since time.Time `json:"since,omitzero"`
	}
	type status struct {
		Units  []*unit          `json:"units"`
		Counts map[string]int64 `json:"counts"`
		Hidden bool             `json:"-"`
	}

	for tag, want := range map[string][]string{
		"json": {"units[].since time.Time", "counts.* number"},
		"":     {"Units[].Since time.Time", "Counts.* number", "Hidden bool"},
	} {
		if got := Fields[status](tag); !slices.Equal(got, want) {
			t.Errorf("tag %q: got %q, want %q", tag, got, want)
		}
	}
}
