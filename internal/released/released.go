// Package released knows the last release, and what it had: verbs, flags, configuration fields, metrics
// and so on. Tests check that the agent still has all of it, as docs/decisions/013-promises.md promises,
// and `publish` warns of settings that its agents lack.
//
// The list in testdata is named after the release's commit. Each line is a kind and an item.
// test/scripts/testdata/released/record.sh writes it, and `make golden` does not.
//
// To add a kind, call Check from the released_test.go of the package that defines the items.
// CONTRIBUTING.md has the steps of a release.
package released

import (
	"embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
)

//go:embed testdata/*.txt
var lists embed.FS

// lastList returns the list of the last release.
func lastList() string {
	list, _ := lists.ReadFile("testdata/" + Last + ".txt") // Check fails without it
	return string(list)
}

// recordEnv names a directory. If it is set, Check writes its items there and compares nothing.
const recordEnv = "REKINDLE_RECORD_RELEASE"

// Test is the part of testing.T that Check needs. The program must not link package testing.
type Test interface {
	Helper()
	Error(args ...any)
	Fatal(args ...any)
}

// Check fails the test for each item of a kind that the last release had and that is missing from have.
func Check(t Test, kind string, have []string) {
	t.Helper()

	if dir := os.Getenv(recordEnv); dir != "" {
		if err := writeItems(dir, kind, have); err != nil {
			t.Fatal(err)
		}
		return
	}

	problems, err := missing(lastList(), kind, have)
	if err != nil {
		t.Fatal(err)
	}
	for _, problem := range problems {
		t.Error(problem)
	}
}

// missing describes each item of a kind that is in a list and not in have. It returns an error if
// the list lacks the kind, because such a check could never fail.
func missing(list, kind string, have []string) (problems []string, err error) {
	listed := false
	for line := range strings.SplitSeq(list, "\n") {
		item, ok := strings.CutPrefix(line, kind+": ")
		listed = listed || ok
		if ok && !slices.Contains(have, item) {
			problems = append(problems, fmt.Sprintf("%s %q: got none, want it as in release %s "+
				"(docs/decisions/013-promises.md)", kind, item, LastVersion))
		}
	}

	if !listed {
		return nil, errors.New("the last release does not list the kind " + kind + ": run record.sh " + Last + " names")
	}
	return problems, nil
}

// writeItems writes the lines of one kind to a file of their own, because packages test in parallel.
func writeItems(dir, kind string, items []string) error {
	var text strings.Builder
	for _, item := range items {
		text.WriteString(kind + ": " + item + "\n")
	}
	return os.WriteFile(filepath.Join(dir, kind), []byte(text.String()), 0o644)
}

// Fields returns the path and type of every value in T, such as "units[].name text". The names come
// from a struct tag, such as "json". With an empty tag they are the Go names, which templates use.
func Fields[T any](tag string) []string { return fields(reflect.TypeFor[T](), tag, "") }

func fields(typ reflect.Type, tag, at string) (all []string) {
	switch typ.Kind() {
	case reflect.Pointer:
		return fields(typ.Elem(), tag, at)
	case reflect.Slice:
		return fields(typ.Elem(), tag, at+"[]")
	case reflect.Map:
		return fields(typ.Elem(), tag, at+".*")
	case reflect.Struct:
		if strings.HasPrefix(typ.PkgPath(), "rekindle/") {
			return structFields(typ, tag, at)
		}
	}
	return []string{strings.TrimPrefix(at, ".") + " " + typeName(typ)}
}

func structFields(typ reflect.Type, tag, at string) (all []string) {
	for field := range typ.Fields() {
		name := field.Name
		if tag != "" {
			name, _, _ = strings.Cut(field.Tag.Get(tag), ",")
		}

		switch {
		case field.Anonymous && (tag == "" || name == ""):
			all = append(all, fields(field.Type, tag, at)...)
		case field.IsExported() && name != "" && name != "-":
			all = append(all, fields(field.Type, tag, at+"."+name)...)
		}
	}
	return all
}

// typeName names a type as its users see it, so that Go types can be renamed and numbers can grow.
func typeName(typ reflect.Type) string {
	zero := reflect.Zero(typ)
	switch {
	case typ.PkgPath() == "time" || typ.Kind() == reflect.Struct:
		return typ.String()
	case zero.CanInt() || zero.CanUint() || zero.CanFloat():
		return "number"
	case typ.Kind() == reflect.String:
		return "text"
	case typ.Kind() == reflect.Interface:
		return "any"
	}
	return typ.Kind().String()
}
