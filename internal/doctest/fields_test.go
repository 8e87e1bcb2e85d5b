package doctest

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

type sampleServer struct {
	// Port is where
	// it listens.
	//
	// Only developers read this.
	Port int `json:"port"`
	// Quiet turns logs off.
	Quiet bool `json:"quiet,omitempty"`
	// This comment is about a group of fields.
	Name string      `json:"name"` // its name
	Disk *sampleDisk `json:"disk"`

	Spares  []sampleDisk `json:"spares"`
	Keyless int          // it has no tag
}

// sampleDisk is the root volume.
type sampleDisk struct{}

// errorLog collects a test's errors instead of failing it.
type errorLog struct {
	testing.TB
	lines []string
}

func (e *errorLog) Errorf(format string, args ...any) {
	e.lines = append(e.lines, fmt.Sprintf(format, args...))
}

func TestFields(t *testing.T) {
	log := &errorLog{TB: t}
	got := map[string]string{}
	for _, f := range NewComments(log, "json").Fields(reflect.TypeFor[sampleServer]()) {
		got[f.Key] = f.Text
	}

	want := map[string]string{"port": "where it listens", "quiet": "turns logs off", "name": "its name", "disk": "the root volume", "spares": ""}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the texts differ (-want +got):\n%s", diff)
	}
	for _, want := range []string{"Spares needs a comment", "Keyless has no json key"} {
		if len(log.lines) != 2 || !strings.Contains(fmt.Sprint(log.lines), want) {
			t.Errorf("got the errors %q, want two, one with %q", log.lines, want)
		}
	}
}
