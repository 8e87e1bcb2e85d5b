package doctest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

// Field is a struct field as an operator sees it.
type Field struct {
	reflect.StructField
	Key string // its name in YAML or JSON
	// Text is the first paragraph of its comment, without the Go name: "Port is where it listens." becomes "where it listens".
	// Further paragraphs are for developers. A field that holds one struct may leave the comment to that struct's type.
	Text string
}

// Comments reads the comments of this module's structs from their source.
type Comments struct {
	t      testing.TB
	tag    string
	parsed map[string]map[string]string // by package, then by "Type" or "Type.Field"
}

// NewComments returns a reader for structs whose keys are in the given tag, "json" or "yaml".
func NewComments(t testing.TB, tag string) *Comments {
	return &Comments{t: t, tag: tag, parsed: map[string]map[string]string{}}
}

// Fields returns the exported fields of a struct and of those that it embeds. A field without a key or a comment fails the test.
func (c *Comments) Fields(owner reflect.Type) []Field {
	var fields []Field
	for f := range owner.Fields() {
		key, _, _ := strings.Cut(f.Tag.Get(c.tag), ",")
		switch {
		case f.Anonymous && key == "":
			fields = append(fields, c.Fields(Struct(f.Type))...)
		case !f.IsExported() || key == "-":
		case key == "":
			c.t.Errorf("%s.%s has no %s key", owner, f.Name, c.tag)
		default:
			fields = append(fields, Field{StructField: f, Key: key, Text: c.text(owner, f)})
		}
	}
	return fields
}

func (c *Comments) text(owner reflect.Type, f reflect.StructField) string {
	text := c.inPackageOf(owner)[owner.Name()+"."+f.Name]
	inner := Struct(f.Type)
	holdsOne := inner != nil && (f.Type == inner || f.Type.Kind() == reflect.Pointer)
	if text == "" && holdsOne {
		text = c.inPackageOf(inner)[inner.Name()]
	}

	if text == "" {
		c.t.Errorf("%s.%s needs a comment for the manual: a sentence above it that begins with its name, or a phrase after it", owner, f.Name)
	}
	return text
}

func (c *Comments) inPackageOf(typ reflect.Type) map[string]string {
	if texts, ok := c.parsed[typ.PkgPath()]; ok {
		return texts
	}

	_, dir, _ := strings.Cut(typ.PkgPath(), "/") // without the module's name
	paths, err := filepath.Glob(filepath.Join(Dir, "..", dir, "*.go"))
	if err != nil {
		c.t.Fatal(err)
	}

	texts := map[string]string{}
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			c.t.Fatal(err)
		}
		if strings.HasSuffix(file.Name.Name, "_test") {
			continue
		}
		for _, decl := range file.Decls {
			if decl, ok := decl.(*ast.GenDecl); ok && decl.Tok == token.TYPE {
				addStructs(texts, decl)
			}
		}
	}
	c.parsed[typ.PkgPath()] = texts
	return texts
}

// addStructs adds the texts of a type declaration's structs and their fields.
func addStructs(texts map[string]string, decl *ast.GenDecl) {
	for _, spec := range decl.Specs {
		typ := spec.(*ast.TypeSpec)
		body, ok := typ.Type.(*ast.StructType)
		if !ok {
			continue
		}

		texts[typ.Name.Name] = withoutName(typ.Name.Name, decl.Doc)
		for _, f := range body.Fields.List {
			for _, name := range f.Names {
				text := withoutName(name.Name, f.Doc)
				if text == "" {
					text = firstParagraph(f.Comment)
				}
				texts[typ.Name.Name+"."+name.Name] = text
			}
		}
	}
}

// withoutName returns what a doc comment says of name, or "" if the comment is about something else.
func withoutName(name string, doc *ast.CommentGroup) string {
	for _, subject := range []string{name + " is ", name + " are ", name + " "} {
		if rest, ok := strings.CutPrefix(firstParagraph(doc), subject); ok {
			return rest
		}
	}
	return ""
}

func firstParagraph(doc *ast.CommentGroup) string {
	text, _, _ := strings.Cut(doc.Text(), "\n\n")
	return strings.TrimSuffix(strings.Join(strings.Fields(text), " "), ".")
}

// Struct returns the struct that typ is, points to or holds. It returns nil for other types, and for times.
func Struct(typ reflect.Type) reflect.Type {
	switch typ.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return Struct(typ.Elem())
	case reflect.Struct:
		if typ != reflect.TypeFor[time.Time]() {
			return typ
		}
	}
	return nil
}

// Sentence returns the text with a capital letter and a full stop.
func (f Field) Sentence() string {
	first := min(1, len(f.Text))
	return strings.ToUpper(f.Text[:first]) + f.Text[first:] + "."
}

// ItemKey returns the key as a step of a path: "files[]" for a list, and "authorities.*" for a map.
func (f Field) ItemKey() string {
	return f.Key + map[reflect.Kind]string{reflect.Slice: "[]", reflect.Map: ".*"}[f.Type.Kind()]
}
