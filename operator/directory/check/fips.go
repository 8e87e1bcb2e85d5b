package check

import (
	"archive/tar"
	"bufio"
	"bytes"
	"debug/buildinfo"
	"errors"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"rekindle/agent/assets"
	"rekindle/agent/config"
)

const (
	// maxProgram bounds a program that is examined, in bytes. The API server has an eighth of it.
	maxProgram = 1 << 30
	// maxArchives bounds archives within archives: an image's, and its layers.
	maxArchives = 2
)

// programsWithoutFIPS warns of the Go programs that nodes in FIPS mode install, also from archives and images, and that were built
// without a frozen version of Go's cryptographic module.
func (c *checker) programsWithoutFIPS() {
	files := slices.DeleteFunc(slices.Sorted(maps.Keys(c.inFIPSMode)), func(name string) bool { return !c.Has(name) })
	messages := make([]string, len(files))
	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	for i, name := range files {
		group.Go(func() error {
			messages[i] = examine(c.Place(name))
			return nil
		})
	}
	_ = group.Wait() // the messages have the errors

	for i, message := range messages {
		if message != "" {
			c.add(Finding{Problem: config.Problem{File: c.Place(files[i]), Warning: true, Message: message,
				Remedy: "publish a build with GOFIPS140=v1.0.0: see docs/guides/fips.md"}})
		}
	}
}

// examine returns what is wrong with a file, or "".
func examine(file string) string {
	var lacking []string
	f, err := os.Open(file)
	if err == nil {
		defer f.Close()
		lacking, err = withoutModule(filepath.Base(file), f, 0)
	}

	switch {
	case err != nil:
		return "fips: its programs cannot be examined: " + err.Error()
	case len(lacking) > 0:
		return "fips: built without Go's FIPS 140-3 module: " + someOf(lacking)
	}
	return ""
}

// withoutModule returns the names of such programs in a file, which lies within depth archives.
func withoutModule(name string, r io.Reader, depth int) (lacking []string, err error) {
	if depth < maxArchives {
		plain, err := assets.Decompress(r)
		if err != nil {
			return nil, err
		}
		defer plain.Close()
		r = plain
	}

	content := bufio.NewReader(r)
	start, _ := content.Peek(262) // up to tar's magic; a shorter file is neither kind
	if bytes.HasPrefix(start, []byte("\x7fELF")) {
		lacks, err := lacksModule(content)
		if lacks {
			lacking = []string{name}
		}
		return lacking, err
	}
	if depth == maxArchives || !bytes.HasSuffix(start, []byte("ustar")) {
		return nil, nil
	}

	for archive := tar.NewReader(content); ; {
		entry, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return lacking, nil
		}
		var more []string
		if err == nil {
			more, err = withoutModule(path.Base(entry.Name), archive, depth+1)
		}
		if err != nil {
			return nil, err
		}
		lacking = append(lacking, more...)
	}
}

// lacksModule returns false for a program in another language.
func lacksModule(program io.Reader) (bool, error) {
	f, err := os.CreateTemp("", "rekindle-program-")
	if err != nil {
		return false, err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	if _, err := io.Copy(f, io.LimitReader(program, maxProgram)); err != nil {
		return false, err
	}

	built, _ := buildinfo.Read(f)
	isFrozen := func(s debug.BuildSetting) bool { return s.Key == "GOFIPS140" && strings.HasPrefix(s.Value, "v") }
	return built != nil && !slices.ContainsFunc(built.Settings, isFrozen), nil
}
