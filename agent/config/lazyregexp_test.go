package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A pattern that does not compile panics when it is first needed, which may be long after a release.
func TestPatternsCompile(t *testing.T) {
	if len(patterns) < 25 {
		t.Errorf("only %d patterns", len(patterns))
	}
	for _, p := range patterns {
		p.compiled()
	}
}

// Compiling patterns at startup would slow down every command and boot.
func TestPatternsAreCompiledLate(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		if text, err := os.ReadFile(file); err != nil || !strings.HasSuffix(file, "_test.go") && file != "lazyregexp.go" &&
			strings.Contains(string(text), "regexp.MustCompile") {
			t.Errorf("%s: use lazyRegexp instead of regexp.MustCompile: %v", file, err)
		}
	}
}
