package versions

import (
	"errors"
	"strings"
	"testing"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/store"
)

func TestDowngradeNeedsMastersAheadAndReadableData(t *testing.T) {
	for name, c := range map[string]struct {
		nodes        [2]string // of two masters on 1.38.0
		readableFrom int
		wanted       string
		atBoot       bool
		refusal      string
	}{
		"masters ahead":          {nodes: [2]string{"1.37.3", "1.37.3"}, readableFrom: 37, wanted: "1.37.4"},
		"a finished upgrade":     {readableFrom: 37, wanted: "1.37.3", refusal: "`version: 1.38.0, nodeVersion: 1.37.3` first"},
		"one master not ahead":   {nodes: [2]string{"1.37.3", ""}, readableFrom: 37, wanted: "1.37.3", refusal: "until the other nodes run 1.37"},
		"nodes on a patch":       {nodes: [2]string{"1.38.0", "1.38.0"}, readableFrom: 37, wanted: "1.37.3", refusal: "until the other nodes run 1.37"},
		"0.2.0 has written it":   {nodes: [2]string{"1.37.3", "1.37.3"}, wanted: "1.37.3", refusal: "no upgrade from 1.37"},
		"later data":             {nodes: [2]string{"1.37.3", "1.37.3"}, readableFrom: 38, wanted: "1.37.3", refusal: "needs 1.38 or later"},
		"two minor versions":     {nodes: [2]string{"1.36.8", "1.36.8"}, readableFrom: 36, wanted: "1.36.8", refusal: "set 1.38 again"},
		"a boot, and not a turn": {nodes: [2]string{"1.37.3", "1.37.3"}, readableFrom: 37, wanted: "1.37.3", atBoot: true, refusal: "by a boot"},
	} {
		r := Record{ReadableFrom: c.readableFrom, Servers: map[string]Server{
			"i-a": {Kubernetes: "1.38.0", NodeVersion: c.nodes[0], Seen: time.Now()},
			"i-b": {Kubernetes: "1.38.0", NodeVersion: c.nodes[1], Seen: time.Now()},
			"i-e": {Etcd: "3.6.17", Seen: time.Now()},
		}}
		got := config.Default()
		got.Kubernetes.Version = c.wanted
		refused, err := r.Restrict(got, Node{API: true, InTurn: !c.atBoot})
		why := errors.Join(append(refused, err)...)

		switch {
		case c.refusal == "" && (why != nil || got.Kubernetes.Version != c.wanted):
			t.Errorf("%s: a master runs %s, %v; want %s", name, got.Kubernetes.Version, why, c.wanted)
		case c.refusal != "" && (!errors.Is(why, ErrDowngrade) || !strings.Contains(why.Error(), c.refusal) || got.Kubernetes.Version != "1.38.0"):
			t.Errorf("%s: a master runs %s, %v; want 1.38.0, and a refusal with %q", name, got.Kubernetes.Version, why, c.refusal)
		}
	}
}

func TestReadableFromOnlyGrows(t *testing.T) {
	for name, c := range map[string]struct {
		was               int
		runs, starts, min string
		want              int
	}{
		"a new cluster":          {starts: "1.37.3"},
		"an unknown past":        {runs: "1.37.3", starts: "1.37.4"},
		"an upgrade":             {runs: "1.37.3", starts: "1.38.0", want: 37},
		"a second upgrade":       {was: 36, runs: "1.37.3", starts: "1.38.0", want: 37},
		"the way back":           {was: 37, runs: "1.38.0", starts: "1.37.3", want: 37},
		"the flag comes":         {was: 37, runs: "1.38.0", starts: "1.38.0", min: "1.38", want: 38},
		"the flag goes":          {was: 38, runs: "1.38.0", starts: "1.38.0", want: 38},
		"the flag with its name": {runs: "1.37.3", starts: "1.38.0", min: "kube=1.38", want: 38},
	} {
		r := Record{ReadableFrom: c.was, Servers: map[string]Server{"i-a": {Kubernetes: c.runs, Seen: time.Now()}}}
		if got := r.ReadableAfter(c.starts, c.min); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

// The first master's entry holds the kubelets back and lets the other masters follow, until that master returns.
func TestDowngradeIsOpenWhileAMasterTriesIt(t *testing.T) {
	ctx, records := t.Context(), store.NewDir(t.TempDir())
	ahead := Server{Kubernetes: "1.38.0", NodeVersion: "1.37.3"}
	expect := func(err error, master, kubelet string) {
		t.Helper()
		r, errRead := Read(ctx, records)
		booting, minion := config.Default(), config.Default()
		booting.Kubernetes.Version, minion.Kubernetes.Version = "1.37.3", "1.38.0"
		_, errMaster := r.Restrict(booting, Node{API: true})
		_, errMinion := r.Restrict(minion, Node{})
		if err = errors.Join(err, errRead, errMaster, errMinion); err != nil || booting.Kubernetes.Version != master || minion.Kubernetes.Version != kubelet {
			t.Errorf("a master boots %s and a minion %s, %v; want %s and %s", booting.Kubernetes.Version, minion.Kubernetes.Version, err, master, kubelet)
		}
	}

	expect(RecordRunning(ctx, records, "i-a", Server{Kubernetes: "1.37.3"}, nil), "1.37.3", "1.37.3")
	expect(errors.Join(RecordReadable(ctx, records, "1.38.0", ""), RecordRunning(ctx, records, "i-a", ahead, nil),
		RecordRunning(ctx, records, "i-b", Server{Kubernetes: "1.38.0"}, nil)), "1.38.0", "1.38.0")
	if err := BeginDowngrade(ctx, records, "i-a", "1.37.3"); !errors.Is(err, ErrDowngrade) {
		t.Errorf("got %v while a master is not ahead, want a refusal", err)
	}

	expect(RecordRunning(ctx, records, "i-b", ahead, nil), "1.38.0", "1.38.0")
	expect(BeginDowngrade(ctx, records, "i-a", "1.37.3"), "1.37.3", "1.37.3")
	expect(RecordRunning(ctx, records, "i-a", ahead, nil), "1.38.0", "1.38.0")

	clone := store.NewDir(t.TempDir())
	err := Copy(ctx, records, clone)
	if r, errRead := Read(ctx, clone); errors.Join(err, errRead) != nil || r.ReadableFrom != 37 {
		t.Errorf("a clone's data is readable from %d, %v; want 37", r.ReadableFrom, errors.Join(err, errRead))
	}
}
