// Package doctest ties the manual to the code. Only tests import it.
//
// The test of a package generates that package's part of docs/reference, and `make golden` writes it. The tests of guides take their
// commands from the pages. To add a generated part, put its two markers on a page, and call Generated in a reference_test.go.
package doctest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// Dir is the absolute path of docs/. It is found when a test starts, because some tests change their directory.
var Dir = findDocs()

func findDocs() string {
	dir, _ := os.Getwd()
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "docs", "alerts.yaml")); err == nil {
			break
		}
	}
	return filepath.Join(dir, "docs")
}

// Read returns a file of the manual, such as "reference/ports.md".
func Read(t testing.TB, page string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(Dir, page))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Generated checks that a page has text between these markers, or writes it there if update is set:
//
//	<!-- make golden writes this from SOURCE -->
//	<!-- end -->
//
// Packages are tested side by side, so all generated parts of a page must come from one package.
func Generated(t testing.TB, page, source, text string, update bool) {
	t.Helper()
	begin, end := fmt.Sprintf("<!-- make golden writes this from %s -->\n", source), "<!-- end -->\n"
	before, rest, _ := strings.Cut(Read(t, page), begin)
	got, after, found := strings.Cut(rest, end)
	if !found {
		t.Fatalf("docs/%s lacks the markers\n%s%s", page, begin, end)
	}

	want := "\n" + strings.TrimSpace(text) + "\n\n"
	if got == want {
		return
	}
	if !update {
		t.Errorf("docs/%s differs from %s; run make golden (-page +code):\n%s", page, source, cmp.Diff(got, want))
		return
	}
	if err := os.WriteFile(filepath.Join(Dir, page), []byte(before+begin+want+end+after), 0o644); err != nil {
		t.Fatal(err)
	}
}

// Table is a Markdown table. Its first row is the heading.
type Table [][]string

// Add appends a row.
func (t *Table) Add(cells ...string) { *t = append(*t, cells) }

// String returns the table with each row on one line.
func (t *Table) String() string {
	var text strings.Builder
	for i, row := range *t {
		for _, cell := range row {
			fmt.Fprintf(&text, "| %s ", strings.ReplaceAll(strings.Join(strings.Fields(cell), " "), "|", `\|`))
		}
		text.WriteString("|\n")
		if i == 0 {
			text.WriteString(strings.Repeat("|---", len(row)) + "|\n")
		}
	}
	return text.String()
}
