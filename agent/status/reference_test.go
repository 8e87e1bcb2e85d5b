package status_test

import (
	"flag"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	. "rekindle/agent/status"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/statustest"
	"rekindle/internal/doctest"
	"rekindle/internal/log"
)

var update = flag.Bool("update", false, "write the golden files")

const referencePage = "reference/status.md"

func TestKeyReference(t *testing.T) {
	reference := doctest.NewKeys(t)
	for _, typ := range []reflect.Type{reflect.TypeFor[Status](), reflect.TypeFor[Peers](), reflect.TypeFor[progress.BootJSON]()} {
		doctest.Generated(t, referencePage, typ.PkgPath()+"."+typ.Name(), reference.Describe(typ), *update)
	}
}

func TestManualHasStatesAndMessageIDs(t *testing.T) {
	rows := []string{"| `" + log.MessageReady + "` |", "| `" + log.MessageFailed + "` |"}
	for _, state := range []State{StateBooting, StateReady, StateDegraded, StateFailed} {
		s := Status{State: state}
		rows = append(rows, fmt.Sprintf("| `%s` | %d |", state, s.ExitCode()))
	}

	page := doctest.Read(t, referencePage)
	for _, row := range rows {
		if !strings.Contains(page, row) {
			t.Errorf("docs/%s lacks the row %s", referencePage, row)
		}
	}
}

// keys returns the JSON keys of a struct. Nested keys include their path.
func keys(typ reflect.Type, path string) (names []string) {
	for i := range typ.NumField() {
		field := typ.Field(i)
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if name == "" {
			continue // unexported
		}
		name = path + name
		inner := field.Type
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		suffix := "."
		if inner.Kind() == reflect.Slice {
			inner, suffix = inner.Elem(), "[]."
		}
		if inner.Kind() == reflect.Struct && inner != reflect.TypeFor[time.Time]() {
			names = append(names, keys(inner, name+suffix)...)
			continue
		}
		names = append(names, name)
	}
	return names
}

// Scripts depend on these keys. Any change other than an addition requires a new Version.
func TestKeysAreStable(t *testing.T) {
	statustest.Golden(t, "keys.txt", []byte(strings.Join(keys(reflect.TypeFor[Status](), ""), "\n")+"\n"), *update)
}
