package status_test

import (
	"flag"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"rekindle/agent/log"
	"rekindle/agent/progress"
	"rekindle/agent/reasons"
	. "rekindle/agent/status"
	"rekindle/agent/status/statustest"
)

var update = flag.Bool("update", false, "write the golden files")

func document(t *testing.T) string { return statustest.Document(t, "status.md") }

func TestDocumentExplainsEveryReason(t *testing.T) {
	text := statustest.Chapter(t, document(t), "Reasons")
	var want []string
	for _, e := range reasons.All() {
		want = append(want, string(e.Reason))
		hint := e.Hint
		if hint == "" {
			hint = "nothing"
		}
		if row := fmt.Sprintf("| `%s` | %s | %s |\n", e.Reason, e.Meaning, hint); !strings.Contains(text, row) {
			t.Errorf("docs/status.md, Reasons: no row\n%s", row)
		}
	}
	statustest.SameNames(t, "Reasons", want, slices.DeleteFunc(statustest.RowNames(text), func(s string) bool { return s == "reason" }))
}

func TestDocumentExplainsEveryKey(t *testing.T) {
	doc := document(t)
	isHead := func(s string) bool { return s == "key" }
	status := slices.DeleteFunc(statustest.RowNames(statustest.Chapter(t, doc, "status.json")), isHead)
	statustest.SameNames(t, "status.json", keys(reflect.TypeFor[Status](), ""), status)

	peers := slices.DeleteFunc(statustest.RowNames(statustest.Chapter(t, doc, "peers.json")), isHead)
	statustest.SameNames(t, "peers.json", keys(reflect.TypeFor[Peers](), ""), peers)

	want := slices.DeleteFunc(keys(reflect.TypeFor[progress.BootJSON](), ""), func(s string) bool { return strings.HasPrefix(s, "identity.") })
	boot := slices.DeleteFunc(statustest.RowNames(statustest.Chapter(t, doc, "The timeline")), isHead)
	statustest.SameNames(t, "The timeline", append(want, "identity"), boot)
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

func TestEveryFieldHasAKey(t *testing.T) {
	for _, typ := range []reflect.Type{
		reflect.TypeFor[Status](), reflect.TypeFor[Agent](), reflect.TypeFor[Boot](), reflect.TypeFor[Assets](),
		reflect.TypeFor[Apply](), reflect.TypeFor[Unit](), reflect.TypeFor[Pending](), reflect.TypeFor[progress.Span](),
		reflect.TypeFor[Authority](), reflect.TypeFor[Certificate](), reflect.TypeFor[JoinServer](), reflect.TypeFor[Refusal](),
		reflect.TypeFor[Etcd](), reflect.TypeFor[EtcdLineage](), reflect.TypeFor[EtcdMember](), reflect.TypeFor[EtcdBackup](),
		reflect.TypeFor[EtcdDelta](), reflect.TypeFor[EtcdDrill](), reflect.TypeFor[EtcdBuilt](), reflect.TypeFor[EtcdAside](),
		reflect.TypeFor[Discovery](), reflect.TypeFor[Name](), reflect.TypeFor[Proxy](), reflect.TypeFor[Backend](),
		reflect.TypeFor[Route53](), reflect.TypeFor[Network](), reflect.TypeFor[Node](), reflect.TypeFor[Condition](), reflect.TypeFor[Peers](), reflect.TypeFor[Peer](),
	} {
		for i := range typ.NumField() {
			if f := typ.Field(i); f.IsExported() && f.Tag.Get("json") == "" {
				t.Errorf("%s.%s has no JSON key", typ.Name(), f.Name)
			}
		}
	}
}

func TestDocumentExplainsTheRest(t *testing.T) {
	doc := document(t)
	for _, id := range []string{log.MessageReady, log.MessageFailed} {
		if !strings.Contains(doc, "| `"+id+"` |") {
			t.Errorf("docs/status.md: no row for MESSAGE_ID %s", id)
		}
	}
	statustest.SameNames(t, "rekindle status", []string{"0", "1", "2", "3"},
		slices.DeleteFunc(statustest.RowNames(statustest.Chapter(t, doc, "rekindle status")), func(s string) bool { return s == "exit" }))
	statustest.SameNames(t, "States", []string{string(StateBooting), string(StateReady), string(StateDegraded), string(StateFailed)},
		slices.DeleteFunc(statustest.RowNames(statustest.Chapter(t, doc, "States")), func(s string) bool { return s == "state" }))
}
