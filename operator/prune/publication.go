package prune

import (
	"unique"

	"rekindle/agent/assets"
)

// publication is what a prune needs of a manifest. A store has thousands of them, which mostly list the same files.
type publication struct {
	assets.Publication
	previous string
	files    []unique.Handle[file]
	minors   map[minor]bool
}

type file struct{ path, digest string }

func outline(e assets.Entry) publication {
	p := publication{Publication: e.Publication, previous: e.Previous, minors: minorsOf(e)}
	p.files = make([]unique.Handle[file], len(e.Objects))
	for i, o := range e.Objects {
		p.files[i] = unique.Make(file{path: o.Path, digest: o.SHA256})
	}
	return p
}
