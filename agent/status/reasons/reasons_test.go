package reasons

import (
	"context"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// constants returns the values of the Reason constants in reasons.go, in order.
func constants(t *testing.T) (values []Reason) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "reasons.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, decl := range file.Decls {
		gen, ok := decl.(*ast.GenDecl)
		if !ok || gen.Tok != token.CONST {
			continue
		}
		for _, spec := range gen.Specs {
			value := spec.(*ast.ValueSpec)
			if id, ok := value.Type.(*ast.Ident); !ok || id.Name != "Reason" {
				t.Errorf("%s is no Reason: reasons.go holds nothing else", value.Names[0])
				continue
			}
			s, err := strconv.Unquote(value.Values[0].(*ast.BasicLit).Value)
			if err != nil {
				t.Fatal(err)
			}
			values = append(values, Reason(s))
		}
	}
	return values
}

func TestEveryReasonIsExplained(t *testing.T) {
	var explained []Reason
	for _, e := range All() {
		explained = append(explained, e.Reason)
		if e.Meaning == "" {
			t.Errorf("%s has no meaning", e.Reason)
		}
		if e.Hint == "" && e.Reason != Ready && e.Reason != Booting {
			t.Errorf("%s has no hint", e.Reason)
		}
	}
	if diff := cmp.Diff(constants(t), explained); diff != "" {
		t.Errorf("reasons.go and explanations.go (-constants +explained):\n%s", diff)
	}
	seen := map[Reason]bool{}
	for _, r := range explained {
		if seen[r] {
			t.Errorf("%s twice", r)
		}
		seen[r] = true
	}
}

func TestExplain(t *testing.T) {
	base := errors.New("sha256 mismatch")
	for _, tc := range []struct {
		name    string
		err     error
		reason  Reason
		hint    string
		message string
	}{
		{"none", nil, Unknown, "", ""},
		{"plain", base, Unknown, Unknown.Hint(), "sha256 mismatch"},
		{"hint", Fail(AssetCorrupt, "publish it", base), AssetCorrupt, "publish it", "sha256 mismatch"},
		{"no hint", Fail(AssetCorrupt, "", base), AssetCorrupt, AssetCorrupt.Hint(), "sha256 mismatch"},
		{"wrapped", fmt.Errorf("assets: %w, twice", Fail(AssetCorrupt, "publish it", base)), AssetCorrupt, "publish it",
			"assets: sha256 mismatch, twice"},
		{"outermost", Fail(EtcdBlocked, "wait", Fail(StoreAccessDenied, "allow it", base)), EtcdBlocked, "wait",
			"sha256 mismatch (allow it)"},
		{"deadline", fmt.Errorf("tags: %w", context.DeadlineExceeded), DeadlineExceeded, DeadlineExceeded.Hint(), "tags: context deadline exceeded"},
		{"stopped", context.Canceled, Interrupted, Interrupted.Hint(), "context canceled"},
		{"full", fmt.Errorf("write: %w", syscall.ENOSPC), DiskFull, DiskFull.Hint(), "write: no space left on device"},
		{"reason before kind", Fail(IMDSUnreachable, "x", context.DeadlineExceeded), IMDSUnreachable, "x", "context deadline exceeded"},
		{"joined", errors.Join(base, Fail(RoleUnknown, "tag it", base)), RoleUnknown, "tag it", "sha256 mismatch\nsha256 mismatch"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			reason, hint := Explain(tc.err)
			if reason != tc.reason || hint != tc.hint || Message(tc.err) != tc.message {
				t.Errorf("got %s, %q, %q", reason, hint, Message(tc.err))
			}
		})
	}
	// Of must not guess, because callers use it to check whether an error already has a reason.
	if reason, hint := Of(fmt.Errorf("tags: %w", context.DeadlineExceeded)); reason != Unknown || hint != "" {
		t.Errorf("an error without a reason has %s, %q", reason, hint)
	}
	if reason, hint := Of(Fail(ManifestSignatureInvalid, "", base)); reason != ManifestSignatureInvalid || hint != ManifestSignatureInvalid.Hint() {
		t.Errorf("got %s, %q", reason, hint)
	}
	if Fail(DiskFull, "x", nil) != nil {
		t.Error("no error became one")
	}
	if err := Fail(DiskFull, "do", base); !errors.Is(err, base) || !strings.HasSuffix(err.Error(), "mismatch (do)") {
		t.Errorf("got %v", err)
	}
}
