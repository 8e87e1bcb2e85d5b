package apply_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/host"
	"rekindle/agent/plan"
)

// anyStore serves every object that a plan asks for, whatever its digest.
type anyStore struct{ dir string }

func (s anyStore) Fetch(context.Context, []plan.Asset) error { return nil }

func (s anyStore) File(a plan.Asset) (string, string, error) {
	sum := a.SHA256
	if sum == "" {
		sum = hexSum(a.Object)
	}
	return filepath.Join(s.dir, "object"), sum, nil
}

type anySecret struct{}

func (anySecret) Read(_ context.Context, ref string) ([]byte, error) { return []byte(ref), nil }

// anyCerts issues every certificate, with the same bytes each time.
type anyCerts struct{}

func (anyCerts) Ensure(_ context.Context, p *plan.Plan, _ bool) (held []apply.IssuedFile, warnings []string, err error) {
	hold := func(path string, mode plan.Mode) {
		if path != "" {
			held = append(held, apply.IssuedFile{File: apply.File{Path: path, Mode: mode, Content: []byte("of " + path)}})
		}
	}
	for _, authority := range p.Authorities {
		hold(authority.Path, 0o644)
		hold(authority.Key, 0o600)
		hold(authority.Signer, 0o644)
	}
	for _, cert := range p.Certs {
		hold(cert.Path, 0o600)
		hold(cert.Key, 0o600)
	}
	return held, nil, nil
}

// anyUnits pretends that every unit exists.
type anyUnits struct{ *units }

func (u anyUnits) State(ctx context.Context, name string) (apply.UnitState, error) {
	u.known["image/"+name] = ""
	return u.units.State(ctx, name)
}

func unpackAny(_ context.Context, _, dir string) error {
	return os.WriteFile(filepath.Join(dir, "file"), []byte("x"), 0o755)
}

func anyEngine(t testing.TB, root string) *apply.Engine {
	h := host.New(root)
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "object"), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	return &apply.Engine{
		Host: h, Units: anyUnits{newUnits(h)}, Assets: anyStore{dir}, Etcd: &etcds{}, Certs: anyCerts{}, Secrets: anySecret{},
		Unpack: unpackAny,
	}
}

func readPlan(t testing.TB, file string) *plan.Plan {
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	p, err := plan.Read(f)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// TestGolden applies each golden plan of package plan twice.
func TestGolden(t *testing.T) {
	files, err := filepath.Glob("../plan/testdata/*/plan.golden.yaml")
	must(t, err)
	if len(files) == 0 {
		t.Fatal("no golden plans")
	}
	for _, file := range files {
		t.Run(filepath.Base(filepath.Dir(file)), func(t *testing.T) {
			p, e := readPlan(t, file), anyEngine(t, memoryDir(t))
			began := time.Now()
			report, err := e.Apply(t.Context(), p)
			must(t, err)
			took := time.Since(began)
			again, err := e.Apply(t.Context(), p)
			must(t, err)
			if report.Empty() || !again.Empty() {
				t.Errorf("first: %d changes, second: %q", len(report.Changes), lines(again))
			}
			t.Logf("%d dirs, %d files, %d certificates, %d assets, %d units: %d changes in %s",
				len(p.Dirs), len(p.Files), len(p.Certs), len(p.Assets), len(p.Units), len(report.Changes), took)
		})
	}
}

// A node without files of the operator's own has nothing to take back, so it never reboots for that.
func TestSettingsAloneAddNoPath(t *testing.T) {
	for _, name := range []string{"master-aws", "minion-aws"} {
		p, e := readPlan(t, "../plan/testdata/"+name+"/plan.golden.yaml"), anyEngine(t, memoryDir(t))
		p.Files = append(p.Files, plan.File{Path: "/etc/containerd/certs.d/_default/hosts.toml"}) // images.onDemand, which init sets
		e.Checkpoints = true
		_, err := e.Apply(t.Context(), p)
		must(t, err)

		if added, err := apply.LastBoot.Changed(e.Host); len(added) > 0 || err != nil {
			t.Errorf("%s: got the added paths %q (%v), want none", name, added, err)
		}
	}
}

// BenchmarkApply applies a master's plan to an empty machine. BenchmarkAgain reapplies it.
func BenchmarkApply(b *testing.B) {
	p := readPlan(b, "../plan/testdata/master-aws/plan.golden.yaml")
	for b.Loop() {
		if _, err := anyEngine(b, b.TempDir()).Apply(b.Context(), p); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkAgain(b *testing.B) {
	p, e := readPlan(b, "../plan/testdata/master-aws/plan.golden.yaml"), anyEngine(b, b.TempDir())
	for b.Loop() {
		if _, err := e.Apply(b.Context(), p); err != nil {
			b.Fatal(err)
		}
	}
}
