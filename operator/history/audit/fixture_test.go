package audit

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/gzip"

	"rekindle/agent/controlplane/auditlog"
	"rekindle/agent/store"
	"rekindle/internal/osfile"
)

// master is an API server's log with the agent's uploader. It runs on synctest's clock.
type master struct {
	*testing.T
	dir      string
	store    *flaky
	begun    time.Time
	written  int
	uploader *auditlog.Uploader
	kill     func()
	warning  atomic.Value // the text of the uploader's last report
	births   sync.Map     // by inode, of the files that create has made
}

// flaky is a store that can be away, or lose its answers.
type flaky struct {
	store.Store
	away, mute atomic.Bool
}

func (f *flaky) Put(ctx context.Context, key string, data []byte, was store.Version) (store.Version, error) {
	if f.away.Load() {
		return "", errors.New("away")
	}
	version, err := f.Store.Put(ctx, key, data, was)
	if f.mute.Load() {
		return "", errors.New("no answer")
	}
	return version, err
}

func newMaster(t *testing.T) *master {
	time.Sleep(58 * time.Minute) // an hour soon ends
	m := &master{T: t, dir: t.TempDir(), store: &flaky{Store: store.NewDir(t.TempDir())}, begun: time.Now()}
	m.start()
	t.Cleanup(func() { m.kill() })
	return m
}

func (m *master) must(errs ...error) {
	m.Helper()
	if err := errors.Join(errs...); err != nil {
		m.Fatal(err)
	}
}

func (m *master) path(name string) string { return filepath.Join(m.dir, name) }

func (m *master) start() {
	m.uploader = &auditlog.Uploader{Log: m.path("audit.log"), State: m.path("state"), Running: m.path("running"), Instance: "i-1",
		Store: m.store, Logger: slog.New(slog.DiscardHandler), Born: m.born}
	ctx, cancel := context.WithCancel(m.Context())
	var running sync.WaitGroup
	running.Go(func() { m.uploader.Run(ctx, func(err error) { m.warning.Store(fmt.Sprint(err)) }) })
	m.kill = func() { cancel(); running.Wait() }
}

// create makes a file that is born on synctest's clock.
func (m *master) create(name string) *os.File {
	f, err := os.OpenFile(m.path(name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	m.must(err)
	m.births.Store(inode(f), time.Now())
	return f
}

func (m *master) born(f *os.File) time.Time {
	at, _ := m.births.Load(inode(f))
	born, _ := at.(time.Time)
	return born
}

func inode(f *os.File) uint64 {
	info, _ := f.Stat() // it is open
	return osfile.IdentityOf(info).Inode
}

func (m *master) append(text string) {
	f, err := os.OpenFile(m.path("audit.log"), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	m.must(err)
	_, err = f.WriteString(text)
	m.must(err, f.Close())
}

func record(fields string) string {
	return fmt.Sprintf(`{"kind":"Event","apiVersion":"audit.k8s.io/v1",%s,"stageTimestamp":%q}`+"\n", fields, time.Now().Format(time.RFC3339Nano))
}

// write logs a numbered record every second. The uploader may see half of one.
func (m *master) write(count int) {
	for range count {
		m.written++
		line := record(fmt.Sprintf(`"requestURI":"%d"`, m.written))
		m.append(line[:70])
		time.Sleep(time.Second / 2)
		m.append(line[70:])
		time.Sleep(time.Second / 2)
	}
}

// rotate does what the API server does with a full file, and returns its new name.
func (m *master) rotate(compress bool) string {
	name := m.path(time.Now().UTC().Format("audit-2006-01-02T15-04-05.000.log"))
	m.must(os.Rename(m.path("audit.log"), name))
	if compress {
		data, errRead := os.ReadFile(name)
		f, err := os.Create(name + ".gz")
		m.must(errRead, err)
		w := gzip.NewWriter(f)
		_, err = w.Write(data)
		m.must(err, w.Close(), f.Close(), os.Remove(name))
	}
	return name
}

// read returns the numbers that the store has, and the gaps.
func (m *master) read() (numbers []int, gaps []Gap) { return m.search(Span{m.begun, time.Now()}) }

func (m *master) search(span Span) (numbers []int, gaps []Gap) {
	t, err := List(m.Context(), m.store, span)
	m.must(err)
	gaps, err = t.Search(m.Context(), Filter{}.Matches, func(r Record) error {
		n, err := strconv.Atoi(r.RequestURI)
		numbers = append(numbers, n)
		return err
	})
	m.must(err)
	return numbers, append(gaps, t.Gaps(time.Now())...)
}
