package status_test

import (
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	. "rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/agent/status/statustest"
)

func TestRecorderDiscovered(t *testing.T) {
	b := NewRecorder(filepath.Join(t.TempDir(), "s.json"), "v1", nil)
	defer b.Close()
	given := statustest.FullDiscovery()
	given.Error = "https://user:secret@store/x\x1b[2J"
	given.Route53.Foreign = []string{strings.Repeat("x", 4096)}
	b.SetDiscovery(*given)
	given.Names[0].Addresses[0], given.Proxy.Backends[0].State, given.Route53.Held[0] = "changed", "changed", "changed"
	s := b.Snapshot().Discovery
	want := statustest.FullDiscovery()
	if diff := cmp.Diff(want.Proxy, s.Proxy); diff != "" {
		t.Errorf("proxy (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(want.Names[:2], s.Names[:2]); diff != "" || s.Names[2].Addresses == nil {
		t.Errorf("names (-want +got):\n%s", diff)
	}
	if s.Route53.Held[0] != "10.0.3.7" || len(s.Route53.Foreign[0]) > DiscoveryTextLimit {
		t.Errorf("route 53: %+v", s.Route53)
	}
	if strings.Contains(s.Error, "secret") || strings.Contains(s.Error, "\x1b") {
		t.Errorf("a password or a control character is in the file: %q", s.Error)
	}
}

// Each fault raises a warning with its hint for as long as it lasts.
func TestDiscoveryWarns(t *testing.T) {
	zone := func(state string) func(*Discovery) {
		return func(d *Discovery) { d.Route53 = &Route53{State: state, Error: "403", Hint: "allow it"} }
	}
	for name, tc := range map[string]struct {
		edit func(*Discovery)
		want []reasons.Reason
	}{
		"all is well":            {func(*Discovery) {}, nil},
		"no master":              {func(d *Discovery) { d.Masters = 0 }, []reasons.Reason{reasons.NoMasterKnown}},
		"no API server":          {func(d *Discovery) { d.Proxy.Backends[0].State = "down" }, []reasons.Reason{reasons.APIUnreachable}},
		"none was checked":       {func(d *Discovery) { d.Proxy.Backends[0].State = "unknown" }, nil},
		"one of two":             {func(d *Discovery) { d.Proxy.Backends = append(d.Proxy.Backends, Backend{State: "down"}) }, nil},
		"denied":                 {zone("denied"), []reasons.Reason{reasons.Route53Denied}},
		"unfit":                  {zone("unfit"), []reasons.Reason{reasons.Route53ZoneUnusable}},
		"missing beside gossip":  {zone("missing"), nil},
		"missing without gossip": {func(d *Discovery) { zone("missing")(d); d.Mode = "seeds" }, []reasons.Reason{reasons.Route53ZoneUnusable}},
		"throttled":              {zone("throttled"), nil},
		"foreign":                {func(d *Discovery) { d.Route53 = &Route53{State: "ready", Foreign: []string{"a"}} }, []reasons.Reason{reasons.Route53NameForeign}},
	} {
		t.Run(name, func(t *testing.T) {
			b := NewRecorder(filepath.Join(t.TempDir(), "s.json"), "v1", nil)
			defer b.Close()
			d := statustest.MinionDiscovery()
			tc.edit(d)
			b.SetDiscovery(*d)
			var got []reasons.Reason
			for _, w := range b.Snapshot().Warnings {
				got = append(got, w.Reason)
				if d.Route53 != nil && d.Route53.Hint != "" && w.Hint != d.Route53.Hint {
					t.Errorf("the hint is %q", w.Hint)
				}
				if w.Message == "" || w.Hint == "" {
					t.Errorf("it says nothing: %+v", w)
				}
			}
			if !slices.Equal(got, tc.want) {
				t.Errorf("it warns of %v, want %v", got, tc.want)
			}
			b.SetDiscovery(*statustest.MinionDiscovery())
			if w := b.Snapshot().Warnings; len(w) != 0 {
				t.Errorf("it is over: %+v", w)
			}
		})
	}
}

func TestDiscoveryWarningsKeepTheirTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewRecorder(filepath.Join(t.TempDir(), "s.json"), "v1", nil)
		defer b.Close()
		d := statustest.MinionDiscovery()
		d.Route53 = &Route53{State: "denied", Error: "first"}
		b.SetDiscovery(*d)
		began := time.Now()
		time.Sleep(time.Minute)
		d.Route53.Error, d.Route53.Hint = "second", "do it"
		b.SetDiscovery(*d)
		want := []Warning{{reasons.Route53Denied, "second", "do it", began}}
		if diff := cmp.Diff(want, b.Snapshot().Warnings); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	})
}

func TestRecorderOff(t *testing.T) {
	b := NewRecorder(filepath.Join(t.TempDir(), "s.json"), "v1", nil)
	defer b.Close()
	b.GossipOff(reasons.Fail(reasons.StoreAccessDenied, "allow s3:GetObject", errors.New("no key")))
	b.APIProxyOff(errors.New("listen: address already in use"))
	hints := map[reasons.Reason]string{}
	for _, w := range b.Snapshot().Warnings {
		hints[w.Reason] = w.Message + " / " + w.Hint
	}
	want := map[reasons.Reason]string{reasons.GossipOff: "no key / allow s3:GetObject",
		reasons.APIProxyOff: "listen: address already in use / " + reasons.APIProxyOff.Hint()}
	if !maps.Equal(hints, want) {
		t.Errorf("%v", hints)
	}
	b.GossipOff(nil)
	b.APIProxyOff(nil)
	if w := b.Snapshot().Warnings; len(w) != 0 {
		t.Errorf("it is over: %+v", w)
	}
}
