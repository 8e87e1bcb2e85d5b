//go:build machine

package files

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"rekindle/test/storm/drawn"
)

// way is how a file gets into a publication.
type way string

const (
	byFiles   way = "files"
	byOverlay way = "an overlay"
	byArchive way = "an archive"
	// byDeepArchive unpacks one directory higher, and so has an entry for the file's directory.
	byDeepArchive way = "an archive with its directory"
)

// file is one file of a publication.
type file struct {
	path, content string
	damage        drawn.Damage
	way           way
}

func (f file) String() string { return fmt.Sprintf("%s (%s, by %s)", f.path, f.damage, f.way) }

// event makes the node start again.
type event string

const (
	restart event = "restart"
	reboot  event = "reboot"
	replace event = "replace"
)

// draw is the life of one cluster.
type draw struct {
	number    int
	authority string // the file from which the image trusts the region's CA
	files     []file
	first     bool // the files are in the cluster's first publication
	events    []event
	undo      bool // `rollout undo` takes the files back; otherwise a correction does
}

func (d draw) String() string {
	when, remedy := "later", "correction"
	if d.first {
		when = "first"
	}
	if d.undo {
		remedy = "undo"
	}
	return fmt.Sprintf("%s publication, %v, %s; CA in %s", when, d.events, remedy, d.authority)
}

// filesPerDraw is how many files share a publication. Only the first is likely to break a start, because a publication that one file
// gets refused tells little about the others.
const filesPerDraw = 4

// newDraw returns the draw that a seed has under a number.
func newDraw(seed uint64, number int, s *survey) draw {
	random := rand.New(rand.NewPCG(seed, uint64(number)))
	d := draw{
		number:    number,
		authority: pick(random, authorities...),
		first:     random.IntN(4) == 0,
		events:    pick(random, []event{restart}, []event{reboot}, []event{replace}, []event{restart, replace}),
	}
	d.undo = random.IntN(3) > 0 && !d.first

	names := []string{leadingPath(random, s, d.authority)}
	for len(names) < filesPerDraw {
		name := drawn.Path(random.Uint64(), s.imageFiles)
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}

	for _, name := range names {
		damage := pick(random, drawn.Damages...)
		d.files = append(d.files, file{
			path:    name,
			content: damage.Content(random.Uint64(), s.images[d.authority].root, name),
			damage:  damage,
			way:     pick(random, byFiles, byFiles, byOverlay, byOverlay, byArchive, byDeepArchive),
		})
	}
	return d
}

// leadingPath returns the path of a draw's first file. Nine in ten belong to the agent's start.
func leadingPath(random *rand.Rand, s *survey, authority string) string {
	percent, seed := random.IntN(100), random.Uint64()
	switch {
	case percent < 10:
		return authority
	case percent < 55:
		return drawn.Name(seed, drawn.StartFiles)
	case percent < 85:
		return drawn.Path(seed, s.opened)
	case percent < 90:
		return drawn.UnitsDir + drawn.Name(seed, s.units)
	}
	return drawn.Path(seed, s.imageFiles)
}

func pick[T any](random *rand.Rand, from ...T) T { return from[random.IntN(len(from))] }

func list(files []file) string {
	var lines strings.Builder
	for _, f := range files {
		fmt.Fprintf(&lines, "\n    %s", f)
	}
	return lines.String()
}
