package cloud

import (
	"encoding/xml"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// decode fills a struct from a request of the query protocol, by the names of its XML. So one type serves a request and its answer.
// A list's members are in the order of their numbers.
func (p params) decode(v any) error {
	root := &element{}
	for key := range p {
		at := root
		for name := range strings.SplitSeq(key, ".") {
			at = at.child(name)
		}
		at.text = p.get(key)
	}

	var text strings.Builder
	root.write(&text, "request")
	if err := xml.Unmarshal([]byte(text.String()), v); err != nil {
		return errorf(400, "ValidationError", "%v", err)
	}
	return nil
}

// element is a part of a flattened name, such as Targets.member.1.Id.
type element struct {
	text     string
	children map[string]*element
}

func (e *element) child(name string) *element {
	if e.children == nil {
		e.children = map[string]*element{}
	}
	if e.children[name] == nil {
		e.children[name] = &element{}
	}
	return e.children[name]
}

func (e *element) write(to *strings.Builder, name string) {
	if name == "member" && e.children["1"] != nil {
		for n := 1; e.children[strconv.Itoa(n)] != nil; n++ {
			e.children[strconv.Itoa(n)].write(to, name)
		}
		return
	}

	to.WriteString("<" + name + ">")
	_ = xml.EscapeText(to, []byte(e.text)) // a Builder does not fail
	for _, child := range slices.Sorted(maps.Keys(e.children)) {
		e.children[child].write(to, child)
	}
	to.WriteString("</" + name + ">")
}
