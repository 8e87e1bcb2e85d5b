package assets

import (
	"errors"
	"os"
	"path/filepath"
)

// sourceDir is the directory that is published, with the files that were made for it elsewhere.
type sourceDir struct {
	root      *os.Root
	omit      func(path string) bool
	generated map[string]string
}

func openSourceDir(options PublishOptions) (*sourceDir, error) {
	root, err := os.OpenRoot(options.Dir)
	if err != nil {
		return nil, err
	}

	t := &sourceDir{root: root, omit: options.Omit, generated: options.Generated}
	if t.omit == nil {
		t.omit = func(string) bool { return false }
	}
	return t, nil
}

func (t *sourceDir) open(path string) (*os.File, error) {
	if file, ok := t.generated[path]; ok {
		return os.Open(file)
	}
	return t.root.Open(filepath.FromSlash(path))
}

// generatedObjects lists the generated files, without their digests.
func (t *sourceDir) generatedObjects() (all []Object, err error) {
	for path, file := range t.generated {
		info, errStat := os.Stat(file)
		if errStat == nil {
			all = append(all, Object{Path: path, Size: info.Size(), Chunks: make([]Chunk, chunkCount(info.Size()))})
		}
		err = errors.Join(err, errStat)
	}
	return all, err
}

func (t *sourceDir) content(o Object) (openObject, error) { return t.open(o.Path) }
