//go:build machine

package files

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"rekindle/internal/sleep"
)

var (
	seed     = flag.Uint64("seed", 1, "decides all draws")
	draws    = flag.Int("draws", 200, "how many clusters get a bad publication")
	only     = flag.String("only", "", "the numbers of the draws to run; 7/2 is draw 7 with only its second file")
	atOnce   = flag.Int("at-once", 16, "how many clusters run side by side")
	patience = flag.Duration("patience", 8*time.Minute, "how long a node may take to run a good publication")
)

// betweenDraws keeps the first machines from booting all at once.
const betweenDraws = 2 * time.Second

// The ways in which a draw fails.
var (
	errSetUp     = errors.New("the good publication does not run")
	errNoRemedy  = errors.New("the remedy does not arrive")
	errLost      = errors.New("writes are lost")
	errNoBackups = errors.New("backups have stopped")
	errTree      = errors.New("the tree differs")
)

// marker is the file by which a correction differs from the good publication.
var marker = file{path: "/etc/corrected", content: "yes\n", way: byFiles}

func TestEveryFileCanBeTakenBack(t *testing.T) {
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	w := openWorld(t, filepath.Join(repository, "out/files"))
	s, err := w.takeSurvey(ctx)
	if err != nil {
		t.Fatal("a node without bad files:", err)
	}
	t.Logf("the image has %d files that the agent may write; its start opens %d", len(s.imageFiles), len(s.opened))

	var counts tally
	var running errgroup.Group
	running.SetLimit(*atOnce)
	for i, d := range chooseDraws(t, s) {
		if sleep.For(ctx, betweenDraws) != nil {
			break
		}
		running.Go(func() error {
			began := time.Now()
			r := w.live(ctx, fmt.Sprintf("draw-%d-%d", d.number, i), d, s)
			if ctx.Err() != nil {
				t.Logf("draw %d is interrupted: %s%s\n%v", d.number, d, list(d.files), r.err)
				return nil
			}

			counts.add(r)
			report := t.Logf
			if r.err != nil {
				report = t.Errorf
			}
			report("draw %d, %s: %s%s", d.number, time.Since(began).Round(time.Second), d, r)
			return nil
		})
	}
	_ = running.Wait() // the draws report their failures themselves

	t.Logf("seed %d, with the journals in %s:%s", *seed, w.out, &counts)
	if ctx.Err() != nil {
		t.Error("interrupted")
	}
	if *only == "" && counts.of["files refused by publish"] > counts.of["files published"] {
		t.Error("`publish` refuses most files, so the nodes have shown little")
	}
}

// chooseDraws returns the draws that the flags ask for.
func chooseDraws(t *testing.T, s *survey) (all []draw) {
	t.Helper()
	if *only == "" {
		for number := range *draws {
			all = append(all, newDraw(*seed, number+1, s))
		}
	}

	for word := range strings.FieldsSeq(*only) {
		whole, part, isPart := strings.Cut(word, "/")
		number, err := strconv.Atoi(whole)
		place, _ := strconv.Atoi(part) // anything else is 0, and out of range
		if err != nil || isPart && (place < 1 || place > filesPerDraw) {
			t.Fatalf("-only %s: write a draw's number, and perhaps that of a file from 1 to %d, as in 7/2", word, filesPerDraw)
		}

		d := newDraw(*seed, number, s)
		if isPart {
			d.files = d.files[place-1 : place]
		}
		all = append(all, d)
	}
	return all
}

// result is how a draw has ended.
type result struct {
	published, refused []file
	verdict            string // of the roll-out
	err                error
}

func (r result) String() string {
	text := ""
	if r.verdict != "" {
		text = fmt.Sprintf("\n  %s:%s", r.verdict, list(r.published))
	}
	if len(r.refused) > 0 {
		text += "\n  refused by publish:" + list(r.refused)
	}
	if r.err != nil {
		text += "\n  BROKEN: " + r.err.Error()
	}
	return text
}

// live gives a draw a cluster, and lets it happen.
func (w *world) live(ctx context.Context, name string, d draw, s *survey) (r result) {
	c, err := w.newCluster(ctx, name, d.authority)
	if err != nil {
		return result{err: err}
	}

	r.err = c.damage(ctx, d, &r)
	if r.err == nil && len(r.published) == 0 {
		r.err = c.close()
		return r
	}
	if r.err == nil {
		r.err = c.remedy(ctx, d)
	}
	if r.err == nil {
		r.err = errors.Join(c.checkWrites(ctx), c.checkTree(ctx, d, s))
	}
	r.err = errors.Join(r.err, c.close())
	return r
}

// damage publishes a draw's files, and lets its events happen. It fills r, and stops if `publish` refuses all files.
func (c *cluster) damage(ctx context.Context, d draw, r *result) (err error) {
	if !d.first {
		if err = c.begin(ctx); err == nil {
			err = await(ctx, *patience, func() error { return c.write(ctx, "before") })
		}
		if err != nil {
			return fmt.Errorf("%w: %w", errSetUp, err)
		}
	}

	r.published, r.refused, err = c.publishAccepted(ctx, d.files)
	if err != nil || len(r.published) == 0 {
		return err
	}
	if d.first {
		if err := c.launch(); err != nil {
			return err
		}
	}
	r.verdict = c.awaitVerdict(ctx)

	_ = c.write(ctx, "published") // a bad file may have stopped etcd
	for _, e := range d.events {
		if err := c.undergo(ctx, e); err != nil {
			return err
		}
		_ = c.write(ctx, "after-"+string(e))
	}
	return nil
}

// remedy takes the files back, and waits until the node runs that publication.
func (c *cluster) remedy(ctx context.Context, d draw) (err error) {
	if d.undo {
		_, err = c.Command(ctx, "rollout", "undo", c.store, "1")
		c.serial++
	} else {
		err = c.publish(ctx, []file{marker})
	}

	if err == nil {
		err = c.awaitRuns(ctx, c.serial)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errNoRemedy, err)
	}
	return nil
}

// checkWrites fails unless etcd has all acknowledged writes, and the store gets another.
func (c *cluster) checkWrites(ctx context.Context) error {
	var lost []string
	err := await(ctx, startWithin, func() (err error) {
		if lost, err = c.lostWrites(ctx); err != nil {
			return err
		}
		return c.write(ctx, "last")
	})
	if err != nil {
		return fmt.Errorf("%w: etcd: %w", errNoRemedy, err)
	}
	if len(lost) > 0 {
		return fmt.Errorf("%w: %v", errLost, lost)
	}

	if err := c.awaitStored(ctx); err != nil {
		return fmt.Errorf("%w: %w", errNoBackups, err)
	}
	return nil
}

// treeWithin is how long the agent may tidy up after it has accepted the remedy.
const treeWithin = 20 * time.Second

// checkTree fails unless the node has its image's tree again, and the marker of a correction.
func (c *cluster) checkTree(ctx context.Context, d draw, s *survey) error {
	want := maps.Clone(s.images[d.authority].tree)
	if !d.undo {
		want[marker.path] = entry{mode: 0o644, content: digest(marker.content)}
	}

	return await(ctx, treeWithin, func() error {
		now, err := c.tree()
		if err != nil {
			return err
		}
		if left := s.leftovers(now, want, d.files); len(left) > 0 {
			return fmt.Errorf("%w:\n    %s", errTree, strings.Join(left, "\n    "))
		}
		return nil
	})
}

// tally counts the results. It is safe for concurrent use.
type tally struct {
	mu sync.Mutex
	of map[string]int
}

func (t *tally) add(r result) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.of == nil {
		t.of = map[string]int{"draws that failed": 0}
	}

	t.of["draws"]++
	t.of["files published"] += len(r.published)
	t.of["files refused by publish"] += len(r.refused)
	if r.verdict != "" {
		t.of["roll-outs: "+r.verdict]++
	}
	if r.err != nil {
		t.of["draws that failed"]++
	}
	for _, failure := range []error{errSetUp, errNoRemedy, errLost, errNoBackups, errTree} {
		if errors.Is(r.err, failure) {
			t.of["draws that failed: "+failure.Error()]++
		}
	}
}

func (t *tally) String() string {
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(t.of)) {
		fmt.Fprintf(&text, "\n%5d %s", t.of[name], name)
	}
	return text.String()
}
