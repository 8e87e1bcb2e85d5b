package doctest

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"
)

// Keys describes the JSON formats of one page. Each struct is explained once, and its later uses link there.
type Keys struct {
	// Explained has a link for each struct that needs no table. The link is empty if the field's comment names the keys.
	Explained map[reflect.Type]string
	comments  *Comments
}

// NewKeys returns Keys that have explained nothing yet.
func NewKeys(t testing.TB) *Keys {
	return &Keys{Explained: map[reflect.Type]string{}, comments: NewComments(t, "json")}
}

// Describe returns a table of a struct's keys, followed by a heading and a table for each object in it.
func (k *Keys) Describe(typ reflect.Type) string { return LinkPages(k.object(typ, "")) }

// unpunctuated removes what GitHub and MkDocs leave out of a heading's anchor.
var unpunctuated = strings.NewReplacer(".", "", "[]", "", "*", "")

func (k *Keys) object(typ reflect.Type, prefix string) string {
	table := Table{{"key", "type", "meaning"}}
	var sections strings.Builder
	for _, f := range k.comments.Fields(typ) {
		inner := Struct(f.Type)
		link, explained := k.Explained[inner]
		switch {
		case inner == typ:
			f.Text += ", with the same keys"
		case link != "":
			f.Text += "; keys as in " + link
		case inner != nil && !explained:
			sections.WriteString(k.section(f, prefix))
			continue
		}

		kind := jsonType(f.Type)
		if isOptionalList(f) {
			kind = "optional list"
		}
		table.Add("`"+f.Key+"`", kind, f.Text)
	}
	return table.String() + sections.String()
}

func (k *Keys) section(f Field, prefix string) string {
	inner, path := Struct(f.Type), prefix+f.ItemKey()
	k.Explained[inner] = fmt.Sprintf("[`%s`](#%s)", path, strings.ToLower(unpunctuated.Replace(path)))

	if isOptionalList(f) {
		f.Text += ". The list is left out when it is empty"
	}
	level := "###"
	if prefix != "" {
		level = "####"
	}
	return fmt.Sprintf("\n%s `%s`\n\n%s\n\n%s", level, path, f.Sentence(), k.object(inner, path+"."))
}

// isOptionalList reports whether a list is left out when it is empty.
func isOptionalList(f Field) bool {
	return f.Type.Kind() == reflect.Slice && strings.Contains(f.Tag.Get("json"), ",omit")
}

func jsonType(typ reflect.Type) string {
	if typ == reflect.TypeFor[time.Time]() {
		return "time"
	}

	switch typ.Kind() {
	case reflect.Pointer:
		return jsonType(typ.Elem())
	case reflect.Slice:
		return "list"
	case reflect.Struct, reflect.Map:
		return "object"
	case reflect.String:
		return "text"
	case reflect.Bool:
		return "boolean"
	}
	return "number"
}
