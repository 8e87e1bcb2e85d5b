package scripts

import (
	"cmp"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
)

// slowestFirst returns the scripts' files: first those that -short skips, and of those the longest. The others then fill the gaps at the end.
func slowestFirst(t *testing.T) []string {
	files, _ := filepath.Glob(filepath.Join(here, "*.txtar")) // the pattern is valid
	if len(files) == 0 {
		t.Fatalf("%s has no scripts", here)
	}
	files = append(files, releasedScripts(t)...)

	weights := map[string]int{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if commands, _, _ := strings.Cut(string(text), "\n-- "); strings.Contains(commands, "[short] skip") {
			weights[file] = len(commands)
		}
	}
	slices.SortStableFunc(files, func(a, b string) int { return cmp.Compare(weights[b], weights[a]) })
	return files
}

// runInOrder runs as many scripts at once as -parallel allows. Unlike testscript.Run, it starts them in the order of their files.
func runInOrder(t *testing.T, params testscript.Params) {
	atOnce := flag.Lookup("test.parallel").Value.(flag.Getter).Get().(int)
	all := queue{T: t, slots: make(chan struct{}, atOnce), running: new(sync.WaitGroup)}
	testscript.RunT(all, params)
	all.running.Wait()
}

// queue is a testscript.T whose subtests run in the background, each as soon as a slot is free.
type queue struct {
	*testing.T
	slots   chan struct{}
	running *sync.WaitGroup
}

func (q queue) Run(name string, test func(testscript.T)) {
	q.slots <- struct{}{}
	q.running.Go(func() {
		defer func() { <-q.slots }()
		q.T.Run(name, func(t *testing.T) { test(queue{T: t}) })
	})
}

func (queue) Parallel() {}

func (queue) Verbose() bool { return testing.Verbose() }
