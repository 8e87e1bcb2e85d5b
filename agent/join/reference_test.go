package join

import (
	"flag"
	"fmt"
	"strconv"
	"testing"

	"rekindle/internal/doctest"
)

var update = flag.Bool("update", false, "rewrite the page in docs/reference")

func TestReference(t *testing.T) {
	refusals := doctest.Table{{"reason", "HTTP status", "meaning", "what to do"}}
	for _, name := range Reasons() {
		reason := Reason(name)
		if reason == Granted {
			continue
		}
		if hints[reason] == "" {
			t.Errorf("%s has no hint", name)
		}
		refusals.Add("`"+name+"`", strconv.Itoa(answers[reason].status), answers[reason].message, doctest.Markdown(hints[reason]))
	}

	l := Limits{}.withDefaults()
	rates := doctest.Table{
		{"limit of one master", "value"},
		{"connections served at once", strconv.Itoa(l.Connections)},
		{"open connections from one address", strconv.Itoa(l.PerAddress)},
		{"life of a connection", fmt.Sprint(newConnLimiter(l).lifetime.Seconds(), " s")},
		{"requests from one address; a join takes two", fmt.Sprintf("%d at once, then %g a second", l.Burst, l.Rate)},
		{"requests verified at once", strconv.Itoa(l.Verifications)},
		{"requests that wait", strconv.Itoa(l.Queue)},
		{"expected wait above which the answer is `Busy`", fmt.Sprint(maxWait.Seconds(), " s")},
		{"longest `Retry-After`", fmt.Sprint(maxRetry.Seconds(), " s, and at random up to half as much again")},
		{"duration of a request", fmt.Sprint(l.Deadline.Seconds(), " s")},
		{"instances in one call to EC2", strconv.Itoa(batchSize)},
	}
	doctest.Generated(t, "reference/join-refusals.md", "agent/join", fmt.Sprintf("## Reasons\n\n%s\n## Rates\n\n%s", &refusals, &rates), *update)
}
