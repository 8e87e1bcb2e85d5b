package plan

import (
	"sync"
	"text/template/parse"
)

// Memo keeps the work that many plans share: parsed templates, and the verdicts on files. It changes no result. A nil Memo keeps nothing,
// and a Memo is safe for concurrent use.
type Memo struct{ results sync.Map }

type (
	templateKey struct{ source, text string }
	fileKey     struct{ path, content string }
)

type parsedTemplate struct {
	tree *parse.Tree
	err  error
}

// remember returns what compute returns, which must depend on key alone.
func remember[T any](m *Memo, key any, compute func() T) T {
	if m == nil {
		return compute()
	}
	stored, _ := m.results.Load(key)
	result, known := stored.(T)
	if !known {
		result = compute()
		m.results.Store(key, result)
	}
	return result
}
