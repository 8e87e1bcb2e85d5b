package qemu

import (
	"bufio"
	"io"
	"regexp"
	"strings"
)

// sequence matches terminal control sequences (ECMA-48): colours, titles and the firmware's drawing.
var sequence = regexp.MustCompile(`\x1b(\[[0-9;?=]*[ -/]*[@-~]|\][^\x07\x1b]*(\x07|\x1b\\)|[()][A-Z0-9]|c)`)

// Plain strips control sequences and carriage returns from a console line.
func Plain(line string) string {
	return strings.TrimRight(strings.ReplaceAll(sequence.ReplaceAllString(line, ""), "\r", ""), " \n")
}

// prompt is getty's login prompt, which has no trailing newline.
const prompt = " login: "

// listen reads a console until EOF and calls tell for each line.
func listen(r io.Reader, tell func(string)) {
	in := bufio.NewReader(r)
	var line strings.Builder
	for {
		c, err := in.ReadByte()
		if err != nil {
			break
		}
		line.WriteByte(c)
		if c == '\n' || c == ' ' && strings.HasSuffix(line.String(), prompt) {
			tell(Plain(line.String()))
			line.Reset()
		}
	}
	if line.Len() > 0 {
		tell(Plain(line.String()))
	}
}
