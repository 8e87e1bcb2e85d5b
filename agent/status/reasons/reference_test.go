package reasons

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"rekindle/internal/doctest"
)

var update = flag.Bool("update", false, "rewrite the page in docs/reference")

// The page has a section for each block of constants in reasons.go, under the block's comment.
func TestReference(t *testing.T) {
	source, err := os.ReadFile("reasons.go")
	if err != nil {
		t.Fatal(err)
	}

	var text strings.Builder
	listed := 0
	for _, block := range regexp.MustCompile(`// (.*)\.\nconst \(([^)]*)`).FindAllStringSubmatch(string(source), -1) {
		table := doctest.Table{{"reason", "meaning", "what to do"}}
		for _, e := range All() {
			if strings.Contains(block[2], strconv.Quote(string(e.Reason))) {
				table.Add("`"+string(e.Reason)+"`", doctest.Markdown(e.Meaning), doctest.Markdown(cmp.Or(e.Hint, "nothing")))
				listed++
			}
		}
		fmt.Fprintf(&text, "## %s\n\n%s\n", block[1], &table)
	}

	if listed != len(All()) {
		t.Errorf("the page has %d reasons, want %d", listed, len(All()))
	}
	doctest.Generated(t, "reference/reasons.md", "agent/status/reasons", text.String(), *update)
}
