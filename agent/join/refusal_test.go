package join

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// declared returns the reasons in protocol.go and the HTTP statuses that their comments specify.
func declared(t *testing.T) (names []string, statuses map[string]int) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "protocol.go", nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	statuses = map[string]int{}
	ast.Inspect(file, func(n ast.Node) bool {
		spec, ok := n.(*ast.ValueSpec)
		if !ok {
			return true
		}
		if typ, ok := spec.Type.(*ast.Ident); !ok || typ.Name != "Reason" {
			return true
		}
		text, _ := strconv.Unquote(spec.Values[0].(*ast.BasicLit).Value)
		names = append(names, text)
		status, _, _ := strings.Cut(spec.Comment.Text(), ":")
		status, _, _ = strings.Cut(strings.TrimSpace(status), " ")
		if statuses[text], err = strconv.Atoi(status); err != nil {
			t.Errorf("protocol.go: %s: %v", text, err)
		}
		return true
	})
	return names, statuses
}

func TestEveryReasonHasItsAnswer(t *testing.T) {
	names, statuses := declared(t)
	if len(names) < 20 || len(answers) != len(names) {
		t.Fatalf("%d reasons, and %d have an answer", len(names), len(answers))
	}
	if all := Reasons(); !slices.Equal(all, names) {
		t.Errorf("Reasons() has %v, want those that protocol.go declares: %v", all, names)
	}
	for _, name := range names {
		a, ok := answers[Reason(name)]
		if !ok || a.status != statuses[name] || a.message == "" && Reason(name) != Granted {
			t.Errorf("%s: answered with %+v, want status %d", name, a, statuses[name])
		}
	}
}

// These tests trigger every reason in the protocol.
func TestEveryReasonIsProvoked(t *testing.T) {
	provoked := map[Reason]bool{Granted: true, WrongHost: true, Busy: true} // TestHonestNodes, TestHostsThatAreNotSTS, TestQueue
	for _, a := range attacks {
		provoked[a.reason] = true
	}
	names, _ := declared(t)
	for _, name := range names {
		if !provoked[Reason(name)] {
			t.Errorf("no attack is refused with %s", name)
		}
	}
}
