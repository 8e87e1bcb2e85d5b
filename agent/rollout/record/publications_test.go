package record

import (
	"fmt"
	"slices"
	"testing"

	"rekindle/agent/assets"
)

func TestBestLenderComesFirst(t *testing.T) {
	refused := []Refusal{{Role: "master", Why: "broken", All: true}}
	r := Record{Servers: map[string]NodeReport{"i-1": {Runs: numbered(3).Short()}}, Publications: []Listed{
		{Publication: numbered(1)},
		{Publication: numbered(2), Refusals: refused},
		{Publication: numbered(3)},
		{Publication: numbered(4), Refusals: refused},
		{Publication: numbered(5)},
	}}
	want := []assets.Publication{numbered(3), numbered(4), numbered(2), numbered(5)}
	if got := r.LendersAfter(numbered(1), numbered(5)); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func numbered(serial int) assets.Publication {
	return assets.Publication{ID: fmt.Sprint("publication", serial), Serial: serial}
}
