package doctest

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var repo = os.DirFS(filepath.Dir(Dir))

// sources returns the repository's files with one of the extensions, by path.
func sources(t *testing.T, extensions ...string) map[string]string {
	t.Helper()
	texts := map[string]string{}
	err := fs.WalkDir(repo, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", ".terraform", "out", "testdata"}, entry.Name()):
			return fs.SkipDir
		case entry.IsDir() || !slices.Contains(extensions, path.Ext(name)):
			return nil
		}
		text, err := fs.ReadFile(repo, name)
		texts[name] = string(text)
		return err
	})
	if err != nil || len(texts) == 0 {
		t.Fatalf("got %d files: %v", len(texts), err)
	}
	return texts
}

var (
	fenced      = regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	link        = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	headingLine = regexp.MustCompile(`(?m)^#+ (.*)`)
	punctuation = regexp.MustCompile(`[^\w -]`)
)

// resolve checks that a file exists, with the heading that an anchor names. GitHub and mdBook make anchors alike.
func resolve(target string) error {
	file, anchor, _ := strings.Cut(target, "#")
	if _, err := fs.Stat(repo, file); err != nil || anchor == "" {
		return err
	}
	text, err := fs.ReadFile(repo, file)
	if err != nil {
		return err
	}

	for _, m := range headingLine.FindAllStringSubmatch(fenced.ReplaceAllString(string(text), ""), -1) {
		if anchor == strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-") {
			return nil
		}
	}
	return fmt.Errorf("%s has no heading #%s", file, anchor)
}

func TestLinks(t *testing.T) {
	for page, text := range sources(t, ".md") {
		for _, m := range link.FindAllStringSubmatch(fenced.ReplaceAllString(text, ""), -1) {
			target := path.Join(path.Dir(page), m[1])
			if strings.HasPrefix(m[1], "#") {
				target = page + m[1]
			}

			err := resolve(target)
			switch {
			case strings.Contains(m[1], "://"):
			case err != nil:
				t.Errorf("%s: %v", page, err)
			case strings.HasPrefix(page, "docs/") && !strings.HasPrefix(target, "docs/"):
				t.Errorf("%s links to %s, which neither the site nor the packages have", page, target)
			}
		}
	}
}

func TestEveryPageIsListed(t *testing.T) {
	lists := Read(t, "README.md") + Read(t, "dev/decisions.md")
	for page := range sources(t, ".md") {
		name, inManual := strings.CutPrefix(page, "docs/")
		if inManual && path.Dir(name) != "." && !strings.Contains(lists, name+")\n") {
			t.Errorf("docs/README.md does not list %s, so the site lacks it", name)
		}
	}
}

// Messages, help texts, units and comments name pages that exist.
func TestPathsInTheCode(t *testing.T) {
	named := regexp.MustCompile(`(?:[^\w/-]docs|/doc/rekindle)/([a-z0-9/-]+\.md(?:#[a-z0-9-]+)?)`)
	for file, text := range sources(t, ".go", ".yaml", ".tmpl", ".tf", ".sh", ".service", ".socket", ".target", ".md") {
		for _, m := range named.FindAllStringSubmatch(text, -1) {
			if err := resolve("docs/" + m[1]); err != nil {
				t.Errorf("%s: %v", file, err)
			}
		}
	}
}

// TestSymbolicLinks finds the relative links that a moved folder has broken, also in tests that the gate does not run.
func TestSymbolicLinks(t *testing.T) {
	err := fs.WalkDir(repo, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", ".terraform", "bin", "out"}, entry.Name()):
			return fs.SkipDir
		case entry.Type() != fs.ModeSymlink:
			return nil
		}

		if _, err := fs.Stat(repo, name); err != nil {
			t.Errorf("a symbolic link leads nowhere: %v", err)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
