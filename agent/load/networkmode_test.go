package load

import (
	"context"
	"errors"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"

	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/host"
	"rekindle/agent/network/podnet"
	"rekindle/agent/node"
	"rekindle/agent/status"
	"rekindle/agent/store"
	"rekindle/roles"
)

// deniedStore is a store that refuses all reads while it is closed.
type deniedStore struct {
	store.Store
	closed bool
}

func (d *deniedStore) Get(ctx context.Context, key string) ([]byte, store.Version, error) {
	if d.closed {
		return nil, "", errors.New("403")
	}
	return d.Store.Get(ctx, key)
}

func prefixes(texts ...string) (all []netip.Prefix) {
	for _, text := range texts {
		all = append(all, netip.MustParsePrefix(text))
	}
	return all
}

func TestResolveNetworkMode(t *testing.T) {
	p := idleLoader(t)
	p.MayWrite = true
	const name = "i-0abc"
	p.Recorder = status.NewRecorder(filepath.Join(t.TempDir(), "status.json"), "test", p.Logger)
	defer p.Recorder.Close()
	records := &deniedStore{Store: store.NewDir(t.TempDir())}
	inputs := func(mode string, pods ...string) *node.Inputs {
		in := &node.Inputs{Config: *config.Default(), Records: records, Role: roles.Role{Authorities: []roles.Authority{{Key: "/ca.key"}}}}
		in.Config.Network.Mode = mode
		in.Facts = facts.Facts{Instance: facts.Instance{ID: name, Prefixes: prefixes(pods...)}}
		return in
	}
	resolves := func(in *node.Inputs, want string) {
		t.Helper()
		if err := p.ResolveNetworkMode(t.Context(), in); err != nil || in.Config.Network.Mode != want {
			t.Errorf("mode %s, %v, want %s", in.Config.Network.Mode, err, want)
		}
		warned := len(p.Recorder.Snapshot().Warnings) > 0
		if warned != records.closed {
			t.Errorf("warnings: %v", p.Recorder.Snapshot().Warnings)
		}
	}

	records.closed = true
	late := inputs("auto", "10.0.3.16/28")
	resolves(late, "none")
	records.closed = false
	resolves(late, "vpc")
	late.Facts.Instance.Prefixes = nil
	if err := p.ResolveNetworkMode(t.Context(), late); err == nil || !strings.Contains(err.Error(), "Ipv4PrefixCount") {
		t.Errorf("prefixes that went while pods used them: %v", err)
	}
	resolves(inputs("auto"), "overlay")
	resolves(inputs("none", "10.0.3.16/28"), "none")

	// A second cluster, whose masters predate the record.
	records.Store = store.NewDir(t.TempDir())
	if _, err := records.Put(t.Context(), "discovery/seeds.json", []byte("{}"), ""); err != nil {
		t.Fatal(err)
	}
	resolves(inputs("auto", "10.0.3.16/28"), "none")
	resolves(inputs("overlay"), "overlay")
}

// A node whose pod network is already configured does not need the store.
func TestResolveNetworkModeAfterReboot(t *testing.T) {
	p := idleLoader(t)
	p.MayWrite = true
	const name = "i-0abc"
	if err := p.Host.MkdirAll(filepath.Dir(podnet.ConfigPath)); err != nil {
		t.Fatal(err)
	}
	config, err := podnet.Network{Node: name, Pods: prefixes("100.96.1.0/24")}.Config()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := p.Host.Write(t.Context(), host.File{Path: podnet.ConfigPath, Mode: 0o644, Content: config}); err != nil {
		t.Fatal(err)
	}
	in := &node.Inputs{Records: &deniedStore{closed: true}, Facts: facts.Facts{Instance: facts.Instance{ID: name}}}
	in.Config.Network.Mode = "auto"
	if err := p.ResolveNetworkMode(t.Context(), in); err != nil || in.Config.Network.Mode != "overlay" || in.NetworkUnknown != nil {
		t.Errorf("mode %s, %v", in.Config.Network.Mode, err)
	}
}
