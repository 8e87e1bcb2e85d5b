package convert

import (
	"fmt"
	"io"

	"rekindle/internal/human"
)

// Print writes the three lists. The one for a person comes last, so that it stays on the screen.
func (r *Result) Print(w io.Writer) {
	for _, part := range []struct {
		title, separator string
		entries          []Entry
	}{{"carried over", " -> ", r.Carried}, {"not needed", ": ", r.NotNeeded}, {"needs a person", "\n      ", r.Person}} {
		fmt.Fprintf(w, "%s (%d):\n", part.title, len(part.entries))
		for _, e := range part.entries {
			fmt.Fprintf(w, "  %s%s%s\n", human.OneLine(e.Field), part.separator, human.OneLine(e.Note))
		}
		fmt.Fprintln(w)
	}
}
