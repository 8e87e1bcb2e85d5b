package join

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode"

	"rekindle/agent/reasons"
)

// maxRetryAfter caps Retry-After. The master's value is only an estimate, and 2,000 nodes retrying twice a minute cost it almost nothing.
const maxRetryAfter = 15 * time.Second

// maxShown limits the number of masters listed in a message.
const maxShown = 5

var (
	errUnreached = errors.New("no master answered")
	errNoMaster  = errors.New("no master is known")
)

// localError is a failure on this node, which trying another master cannot fix.
type localError struct {
	what string
	err  error
}

func (e *localError) Error() string { return e.what + ": " + e.err.Error() }
func (e *localError) Unwrap() error { return e.err }

// refusedError is a refusal received from a master.
type refusedError struct {
	Refusal
	code  int
	after time.Duration // Retry-After
}

func (r *refusedError) Error() string { return "refused: " + string(r.Reason) + ": " + r.Message }

// parseRefusal parses an error response. A response without a reason did not come from a join server.
func parseRefusal(response *http.Response, data []byte) error {
	r := &refusedError{code: response.StatusCode}
	if err := json.Unmarshal(data, &r.Refusal); err != nil || r.Reason == "" {
		return fmt.Errorf("it answered %d but is not a join server", response.StatusCode)
	}
	r.Reason, r.Message = Reason(oneLine(string(r.Reason), 40)), oneLine(r.Message, 300)
	if seconds, err := strconv.Atoi(response.Header.Get("Retry-After")); err == nil && seconds > 0 {
		r.after = time.Duration(min(seconds, int(maxRetryAfter/time.Second))) * time.Second
	}
	return r
}

// oneLine sanitises and truncates untrusted text for logs and the console.
func oneLine(text string, most int) string {
	text = strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(text, " "))
	if runes := []rune(text); len(runes) > most {
		text = string(runes[:most]) + "..."
	}
	return text
}

// Failure kinds, which determine the backoff.
const (
	unreached  = "unreached"
	busy       = "busy"
	refusal4xx = "refused"
)

// kindOf returns the kind of a round's failure and the minimum delay that the master requested.
func kindOf(err error) (kind string, least time.Duration) {
	r, ok := errors.AsType[*refusedError](err)
	switch {
	case !ok:
		return unreached, 0
	case r.Reason == Busy || r.code >= 500:
		return busy, r.after
	case r.Reason == BadNonce || r.Reason == Replayed:
		return unreached, r.after // the master restarted between the requests; the node is not at fault
	}
	return refusal4xx, r.after
}

// summary explains in one line why there are no certificates yet.
func (s *joinSession) summary() string {
	switch {
	case s.localErr != nil:
		return s.localErr.what + ": " + reasons.Message(s.localErr.err)
	case len(s.known) == 0:
		return errNoMaster.Error()
	}
	var each []string
	for _, address := range s.known {
		if err := s.last[address]; err != nil {
			each = append(each, address+": "+err.Error())
		}
	}
	if more := len(each) - maxShown; more > 0 {
		each = append(each[:maxShown], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(each, "; ")
}

// finalError returns the error for Join when ctx is done.
func (s *joinSession) finalError(ctx context.Context) error {
	ended := context.Cause(ctx)
	if errors.Is(ended, context.Canceled) {
		return fmt.Errorf("join: %w", ended)
	}
	reason, hint := s.diagnose()
	return reasons.Fail(reason, hint, fmt.Errorf("join: %w: %s", ended, cmp.Or(s.summary(), errUnreached.Error())))
}
