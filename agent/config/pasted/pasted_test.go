package pasted

import (
	"strings"
	"testing"
)

func TestNoBreakSpace(t *testing.T) {
	// An underscore stands for the space, and the error is in the last line.
	for text, want := range map[string]int{
		"a:_b": 1, "a:_b\nc: d": 1, "a:_b\n\n# note\nc: d": 1, "a:\n__b: c": 2, "a:\n-_b\n- c": 2,
		"a: b_c\nd": 0, "a: |\n  _b\nc: d\ne": 0, "": 0,
	} {
		lines := strings.Split(strings.ReplaceAll(text, "_", "\u00a0"), "\n")
		if got := NoBreakSpace(lines, len(lines)); got != want {
			t.Errorf("%q: got line %d, want %d", text, got, want)
		}
	}
}
