package status_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	. "rekindle/agent/status"
	"rekindle/agent/status/statustest"
)

func TestPeersKeep(t *testing.T) {
	path := filepath.Join(t.TempDir(), "peers.json")
	if _, err := ReadPeers(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("there is none: %v", err)
	}
	p, want := statustest.FullPeers(), statustest.FullPeers()
	p.Version, want.Peers[8].Addresses = 0, []string{}
	if err := p.Save(path); err != nil {
		t.Fatal(err)
	}
	read, err := ReadPeers(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, read); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	for content, want := range map[string]string{
		`{"version": 2}`: "peers.json: version 2, this binary reads 1 to 1 (use the rekindle binary",
		`{}`:             "version 0",
		`{"version"`:     "peers.json: unexpected end of JSON input",
	} {
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadPeers(path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", content, err, want)
		}
	}
}

func TestPeersStale(t *testing.T) {
	p := statustest.FullPeers()
	for age, want := range map[time.Duration]bool{-time.Hour: false, 0: false, time.Minute: false, time.Minute + 1: true} {
		if got := p.Stale(p.Written.Add(age)); got != want {
			t.Errorf("after %s: %t", age, got)
		}
	}
}
