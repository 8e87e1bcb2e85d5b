package audit

import (
	"bytes"
	"crypto/sha256"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klauspost/compress/gzip"

	"rekindle/agent/controlplane/auditlog"
	"rekindle/agent/store"
)

var seeds = flag.Uint64("seeds", 60, "how many random histories of the log's files to try")

// server writes the log as the API server does: it keeps its file open, and appends only to a file that it finds at its start.
type server struct {
	*master
	file  *os.File
	times []time.Time // of the records, which are numbered from 1
}

// newServer returns once the store has a first record.
func newServer(t *testing.T) *server {
	s := &server{master: newMaster(t)}
	synctest.Wait() // the first upload must not find a file whose birth the test has yet to note
	t.Cleanup(func() { s.file.Close() })
	s.restart()
	s.log(1)
	time.Sleep(6 * time.Second)
	return s
}

func (s *server) exists() bool {
	_, err := os.Stat(s.path("audit.log"))
	return err == nil
}

func (s *server) restart() {
	s.file.Close()
	if !s.exists() {
		s.must(s.create("audit.log").Close())
	}
	var err error
	s.file, err = os.OpenFile(s.path("audit.log"), os.O_WRONLY|os.O_APPEND, 0)
	s.must(err)
}

func (s *server) log(count int) {
	for range count {
		s.times = append(s.times, time.Now())
		_, err := s.file.WriteString(record(fmt.Sprintf(`"requestURI":"%d"`, len(s.times))))
		s.must(err)
		time.Sleep(1100 * time.Millisecond)
	}
}

// overflow logs a record that does not fit.
func (s *server) overflow() {
	s.file.Close()
	if s.exists() {
		s.rotate(false)
	}
	s.file = s.create("audit.log")
	s.log(1)
}

// replace puts a new file with a part of the log's content in its place, as an editor does.
func (s *server) replace(edit func([]byte) []byte) {
	data, _ := os.ReadFile(s.path("audit.log")) // it may be gone
	f := s.create("edited")
	_, err := f.Write(edit(data))
	s.must(err, f.Close(), os.Rename(f.Name(), s.path("audit.log")))
}

// rotated returns one of the rotated files, or a name that does not exist.
func (s *server) rotated(random *rand.Rand) string {
	all, _ := filepath.Glob(s.path("audit-*")) // the pattern is valid
	all = append(all, s.path("none"))
	return all[random.IntN(len(all))]
}

// meddlings are what people and logrotate do. They ignore that a file may be gone.
var meddlings = []struct {
	name string
	do   func(*server, *rand.Rand)
}{
	{"truncate", func(s *server, _ *rand.Rand) { _ = os.Truncate(s.path("audit.log"), 0) }},
	{"cut within a line", func(s *server, random *rand.Rand) {
		data, _ := os.ReadFile(s.path("audit.log"))
		if at := bytes.LastIndex(data[:random.IntN(len(data)+1)], []byte(`{"kind"`)); at >= 0 {
			s.must(os.Truncate(s.path("audit.log"), int64(at+3)))
		}
	}},
	{"remove", func(s *server, _ *rand.Rand) { _ = os.Remove(s.path("audit.log")) }},
	{"rename", func(s *server, _ *rand.Rand) { _ = os.Rename(s.path("audit.log"), s.path("audit.log.1")) }},
	{"replace by an empty file", func(s *server, _ *rand.Rand) { s.replace(func([]byte) []byte { return nil }) }},
	{"replace by a copy", func(s *server, _ *rand.Rand) { s.replace(bytes.Clone) }},
	{"replace without the first line", func(s *server, _ *rand.Rand) {
		s.replace(func(data []byte) []byte { return data[bytes.IndexByte(data, '\n')+1:] })
	}},
	{"remove a rotated file", func(s *server, random *rand.Rand) { _ = os.Remove(s.rotated(random)) }},
	{"truncate a rotated file", func(s *server, random *rand.Rand) { _ = os.Truncate(s.rotated(random), 0) }},
}

// happen does one random thing, and returns its name.
func (s *server) happen(random *rand.Rand, meddles bool) string {
	yes := random.IntN(2) == 0
	switch n := random.IntN(12); {
	case n < 3:
		s.log(1 + random.IntN(6))
		return "log"
	case n == 3:
		s.overflow()
		return "rotate"
	case n == 4:
		s.restart()
		return "restart the API server"
	case n == 5:
		time.Sleep([]time.Duration{6 * time.Second, 70 * time.Second}[random.IntN(2)])
		return "wait"
	case n == 6:
		s.store.away.Store(yes)
		return fmt.Sprint("store away: ", yes)
	case n == 7:
		if s.kill(); yes {
			s.start()
		}
		return fmt.Sprint("agent up: ", yes)
	case meddles && n < 10:
		m := meddlings[random.IntN(len(meddlings))]
		m.do(s, random)
		return m.name
	}
	return "nothing"
}

// wantAccounted fails unless each record is in the store once, or in a gap of its master that a search for its moment lists.
func (s *server) wantAccounted(history any) (lost int, gaps []Gap) {
	stored, gaps := s.read()
	if len(slices.Compact(slices.Clone(stored))) != len(stored) {
		s.Errorf("got %v, want no record twice, after %q", stored, history)
	}
	var searched time.Time
	for i, at := range s.times {
		if slices.Contains(stored, i+1) {
			continue
		}
		lost++
		listed := gaps
		if at.Sub(searched) > time.Minute { // a search for each would take long
			_, listed = s.search(Span{at, at})
			searched = at
		}
		if !slices.ContainsFunc(listed, func(g Gap) bool { return g.Instance != "" && g.overlaps(at, at) }) {
			s.Fatalf("record %d of %s is neither among %v nor in the gaps %v, after %q", i+1, Stamp(at), stored, listed, history)
		}
	}
	return lost, slices.DeleteFunc(gaps, func(g Gap) bool { return g.Instance == "" })
}

func TestEveryRecordIsStoredOrInAGap(t *testing.T) {
	for seed := range *seeds {
		synctest.Test(t, func(t *testing.T) {
			s, random, meddles := newServer(t), rand.New(rand.NewPCG(seed, 0)), seed%5 > 0
			history := []string{fmt.Sprint("seed ", seed)}
			for range 30 {
				history = append(history, s.happen(random, meddles))
				synctest.Wait()
			}

			s.kill()
			s.store.away.Store(false)
			s.start()
			time.Sleep(70 * time.Second)
			s.must(s.uploader.Finish(t.Context()))
			if lost, gaps := s.wantAccounted(history); !meddles && lost+len(gaps) > 0 {
				t.Errorf("got %d lost records and the gaps %v, want none, after %q", lost, gaps, history)
			}
		})
	}
}

func TestGapAndWarningLastUntilTheLogIsBack(t *testing.T) {
	for _, m := range meddlings[:7] {
		synctest.Test(t, func(t *testing.T) {
			s := newServer(t)
			s.overflow()
			s.log(8)
			m.do(s, rand.New(rand.NewPCG(1, 0)))
			s.log(70)
			warning, astray := s.warning.Load().(string), !strings.Contains(m.name, "truncate") && !strings.Contains(m.name, "cut")
			if strings.Contains(warning, "keeps the old file open") != astray {
				t.Errorf("%s: got the warning %q, want one: %t", m.name, warning, astray)
			}

			s.restart()
			s.log(15)
			back := time.Now()
			time.Sleep(3 * time.Minute)
			synctest.Wait()
			_, gaps := s.wantAccounted(m.name)
			if len(gaps) != 1 || gaps[0].To.After(back) || s.warning.Load() != "<nil>" {
				t.Errorf("%s: got the gaps %v and the warning %q, want one gap that ends before %s", m.name, gaps, s.warning.Load(), Stamp(back))
			}
		})
	}
}

func TestGapOfHoursShowsInEach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.kill()
		for range 8 {
			s.log(1)
			time.Sleep(40 * time.Minute)
		}
		s.must(os.Truncate(s.path("audit.log"), 0))
		s.start()
		synctest.Wait()
		if lost, gaps := s.wantAccounted("five hours without an agent"); lost != 8 || len(gaps) != 1 {
			t.Errorf("got %d lost records and the gaps %v, want 8 in one gap", lost, gaps)
		}
	})
}

func TestLogThatWasNeverFoundIsAGap(t *testing.T) {
	for name, before := range map[string]func(*server){
		"removed": func(s *server) { s.must(os.Remove(s.path("audit.log"))) },
		"copied":  func(s *server) { s.replace(bytes.Clone) },
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &server{master: newMaster(t)}
			s.kill()
			s.restart()
			defer s.file.Close()
			s.log(3)
			before(s)
			s.must(os.RemoveAll(s.path("state")))
			s.times = s.times[:0]
			s.start()

			time.Sleep(time.Minute)
			s.log(5)
			time.Sleep(10 * time.Minute)
			synctest.Wait()
			if lost, _ := s.wantAccounted(name); lost == 0 {
				t.Errorf("%s: no record is lost, so the test shows nothing", name)
			}
		})
	}
}

// The state is that of a1f26e04, which was killed before the store had the segment with the second record.
func TestStateOfAnEarlierRelease(t *testing.T) {
	const state = `{"segment":{"instance":"i-1","series":"ABCDEF","number":2,"after":%[1]q,"first":%[2]q,"last":%[2]q},` +
		`"from":{"file":"%.16[3]x","begun":%[1]q,"offset":%[4]d},"length":%[5]d}`
	synctest.Test(t, func(t *testing.T) {
		s := &server{master: newMaster(t)}
		s.kill()
		s.store = &flaky{Store: store.NewDir(t.TempDir())}
		s.restart()
		defer s.file.Close()
		s.log(3)

		data, err := os.ReadFile(s.path("audit.log"))
		lines := slices.Collect(bytes.Lines(data))
		first := auditlog.Segment{Instance: "i-1", Series: "ABCDEF", Number: 1, After: s.times[0], First: s.times[0], Last: s.times[0]}
		_, errPut := s.store.Put(t.Context(), first.Key(), packed(lines[0]), "")
		saved := fmt.Appendf(nil, state, s.times[0].Format(time.RFC3339Nano), s.times[1].Format(time.RFC3339Nano), sha256.Sum256(lines[0]),
			len(lines[0]), len(lines[1]))
		s.must(err, errPut, os.WriteFile(s.path("state"), saved, 0o600), os.WriteFile(s.path("running"), nil, 0o600))

		s.overflow()
		s.start()
		synctest.Wait()
		if lost, gaps := s.wantAccounted("an upgrade"); lost+len(gaps) > 0 {
			t.Errorf("got %d lost records and the gaps %v, want none", lost, gaps)
		}
	})
}

func packed(lines []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = w.Write(lines) // a buffer takes everything
	_ = w.Close()
	return out.Bytes()
}
