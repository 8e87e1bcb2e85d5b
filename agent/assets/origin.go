package assets

import (
	"net/url"
	"strings"

	"rekindle/internal/human"
)

// MaxOriginText is how many bytes an author or a message may have. Each is one element of a label's path.
const MaxOriginText = 200

// Origin is what a publisher says about a publication. The manifest's signature covers it.
type Origin struct {
	Author  string `json:"author,omitempty"`  // who has published it, or has made its bundle
	Commit  string `json:"commit,omitempty"`  // the commit of its directory, with `-dirty` if files differed from that commit
	Message string `json:"message,omitempty"` // its `--message`, or else the subject of its commit
}

var escapeElement = strings.NewReplacer("%", "%25", "/", "%2F", `\`, "%5C")

// elements returns the part of a label's path that has the origin. It shortens a text that does not fit.
func (o Origin) elements() (path string) {
	for _, e := range [][2]string{{"author", o.Author}, {"commit", o.Commit}, {"message", o.Message}} {
		text := []rune(human.Truncate(human.OneLine(e[1]), MaxOriginText))
		for len(e[0]+"="+escapeElement.Replace(string(text))) > maxName {
			text = text[:len(text)-1]
		}
		path += human.When(len(text) > 0, "/"+e[0]+"="+escapeElement.Replace(string(text)))
	}
	return path
}

// originOf returns the origin among a label's values.
func originOf(values map[string]string) Origin {
	text := func(key string) string {
		plain, _ := url.PathUnescape(values[key]) // "" if another program has written it
		return human.OneLine(plain)
	}
	return Origin{Author: text("author"), Commit: text("commit"), Message: text("message")}
}
