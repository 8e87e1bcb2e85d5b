package human

import (
	"io"
	"os"

	"golang.org/x/term"
)

// The SGR codes of verdicts and differences, for Paint.
const (
	Bold   = "1"
	Red    = "31"
	Green  = "32"
	Yellow = "33"
)

// Colors reports whether w is a terminal whose user wants colours. See no-color.org.
func Colors(w io.Writer) bool {
	file, ok := w.(interface{ Fd() uintptr })
	return ok && term.IsTerminal(int(file.Fd())) && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
}

// Paint returns s in the style of an SGR code, if w has colours.
func Paint(w io.Writer, code, s string) string { return (&Page{Color: Colors(w)}).Paint(code, s) }

// DiffColor returns the code for a line of a difference, by its mark.
func DiffColor(line string) string {
	if line == "" {
		return ""
	}
	return map[byte]string{'-': Red, '+': Green, '~': Yellow, '!': Bold + ";" + Red}[line[0]]
}
