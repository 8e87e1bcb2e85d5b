// Package boots tests the real agent's boot under faults: late or unreachable metadata; late, throttled or denied tags; a store outage; a
// corrupt mirror; and a killed agent. Each test logs what happened and how long it took: go test -v ./lab/boots.
package boots

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"rekindle/agent/status"
	"rekindle/test/fake/cloud"
	"rekindle/test/lab/boots/site"
	"rekindle/test/storm/witness/wait"
)

// bootLimit bounds every wait for a node, on top of the test's own delays. It allows for a slow, shared host.
const bootLimit = 90 * time.Second

const region = "cn-north-1"

var (
	programs site.Programs
	stores   *site.Stores
)

func TestMain(m *testing.M) {
	flag.Parse()
	// These tests mostly wait, so they need little CPU.
	if err := flag.Set("test.parallel", "8"); err != nil {
		panic(err)
	}
	os.Exit(run(m))
}

func run(m *testing.M) int {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "boots")
	if err == nil {
		defer os.RemoveAll(dir)
		programs, err = site.Build(ctx, dir, true)
	}
	if err == nil {
		stores, err = site.OpenStores(ctx, filepath.Join(dir, "s3"), region)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer stores.Close()
	return m.Run()
}

// place is the test fixture: a site, the files to publish, and a start time for reporting durations.
type place struct {
	*site.Site
	t       *testing.T
	assets  string
	started time.Time
}

// newPlace opens a site and prepares a cluster config and a "node" role with one file. Tests can add files before calling publish.
func newPlace(t *testing.T) *place {
	t.Helper()
	opened, err := site.Open(t.Context(), site.Options{Region: region, Dir: t.TempDir(), Programs: programs, Stores: stores})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := opened.Close(); err != nil {
			t.Error(err)
		}
	})
	p := &place{Site: opened, t: t, assets: t.TempDir(), started: time.Now()}
	p.file("cluster.yaml", "cluster: prod\nkubernetes: {version: \"1.37.2\"}\n")
	p.file("roles/node/role.yaml", "description: a file\n")
	p.file("roles/node/rootfs/etc/node.conf.tmpl", "zone={{ .Instance.Zone }}\n")
	return p
}

// file writes a file to publish.
func (p *place) file(path, content string) {
	p.t.Helper()
	path = filepath.Join(p.assets, path)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		p.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
		p.t.Fatal(err)
	}
}

// noise writes an incompressible file to publish. The seed determines its content.
func (p *place) noise(path string, size int, seed byte) {
	p.t.Helper()
	path = filepath.Join(p.assets, path)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		p.t.Fatal(err)
	}
	out, err := os.Create(path)
	if err != nil {
		p.t.Fatal(err)
	}
	defer out.Close()
	random := rand.NewChaCha8([32]byte{seed})
	block := make([]byte, 4<<20)
	for left := size; left > 0; left -= len(block) {
		block = block[:min(len(block), left)]
		if _, err := random.Read(block); err != nil {
			p.t.Fatal(err)
		}
		if _, err := out.Write(block); err != nil {
			p.t.Fatal(err)
		}
	}
}

func (p *place) publish() {
	p.t.Helper()
	if _, err := p.Publish(p.t.Context(), p.assets, p.Store()); err != nil {
		p.t.Fatal(err)
	}
}

// launch creates an instance with the "node" role. IMDS serves its tags only if spec enables that.
func (p *place) launch(name string, spec cloud.InstanceSpec, config map[string]any, args ...string) *site.Machine {
	p.t.Helper()
	spec.Tags = map[string]string{"rekindle:role": "node"}
	spec.UserData = []byte("store: " + p.Store() + "\n")
	m, err := p.Launch(name, spec, config, args...)
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() {
		if p.t.Failed() {
			said, _ := os.ReadFile(m.Log)
			p.t.Logf("%s said:\n%s", name, said)
		}
	})
	return m
}

// tagged is an instance spec with tags enabled in IMDS.
var tagged = cloud.InstanceSpec{Metadata: cloud.MetadataOptions{Tags: true}}

func (p *place) serve(m *site.Machine) {
	p.t.Helper()
	if err := m.ServeMetadata(p.t.Context(), 1); err != nil {
		p.t.Fatal(err)
	}
}

func (p *place) start(m *site.Machine) {
	p.t.Helper()
	p.started = time.Now()
	if err := m.Start(); err != nil {
		p.t.Fatal(err)
	}
}

// ready waits until the node is ready and returns its status, which includes the agent's own boot timing.
func (p *place) ready(m *site.Machine) *status.Status {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), bootLimit)
	defer cancel()
	now, err := m.Ready(ctx)
	if err != nil {
		p.t.Fatal(err)
	}
	return now
}

// failed waits until the boot fails and returns the status.
func (p *place) failed(m *site.Machine) *status.Status {
	p.t.Helper()
	return p.until(m, "failed", func(now *status.Status) bool { return now.State == status.StateFailed })
}

// waits blocks until the status lists a wait whose name starts with name, and returns that wait.
func (p *place) waits(m *site.Machine, name string) status.Pending {
	p.t.Helper()
	find := func(now *status.Status) int {
		return slices.IndexFunc(now.Waits, func(w status.Pending) bool { return strings.HasPrefix(w.Name, name) })
	}
	now := p.until(m, "a wait "+name, func(now *status.Status) bool { return find(now) >= 0 })
	if now.State != status.StateBooting || now.ExitCode() != 3 {
		p.t.Errorf("state %s, exit code %d while waiting; want booting, 3", now.State, now.ExitCode())
	}
	return now.Waits[find(now)]
}

func (p *place) until(m *site.Machine, what string, done func(*status.Status) bool) *status.Status {
	p.t.Helper()
	var last *status.Status
	wait.Within(p.t, bootLimit, what, func() (err error) {
		if last, err = m.Status(); err == nil && !done(last) {
			err = fmt.Errorf("%+v", last)
		}
		return err
	})
	return last
}

// took returns the time since the agent was started.
func (p *place) took() time.Duration { return time.Since(p.started).Round(10 * time.Millisecond) }

// tell logs a message prefixed with the elapsed time.
func (p *place) tell(format string, args ...any) {
	p.t.Helper()
	p.t.Logf("%s: %s", p.took(), fmt.Sprintf(format, args...))
}
