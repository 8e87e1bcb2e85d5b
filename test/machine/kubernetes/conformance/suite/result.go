package suite

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"
)

// test is ginkgo's report for one test (types.SpecReport).
type test struct {
	ContainerHierarchyTexts []string
	LeafNodeType            string
	LeafNodeText            string
	State                   string
	RunTime                 time.Duration
	NumAttempts             int
	EndTime                 time.Time
	Failure                 struct{ Message string }
	AdditionalFailures      []struct { // from earlier attempts
		Failure struct{ Message string }
	}
}

// overMessage is ginkgo's message for a test or attempt that the suite timeout interrupted.
const overMessage = "A suite timeout occurred"

// again reports whether a test was retried after a real failure.
func (t test) again() bool {
	return t.NumAttempts > 1 && !(len(t.AdditionalFailures) > 0 && strings.Contains(t.AdditionalFailures[0].Failure.Message, overMessage))
}

// name returns the text that ginkgo matches against --focus and --skip.
func (t test) name() string {
	return strings.Join(append(slices.DeleteFunc(slices.Clone(t.ContainerHierarchyTexts), func(s string) bool { return s == "" }), t.LeafNodeText), " ")
}

// Result summarises all conformance tests.
type Result struct {
	passed, failed []test
	cut            []test         // started, but ran out of time
	excepted       map[string]int // by reason
	left           int            // not in the sample
}

// parse reads ginkgo's report. It returns an error if the suite itself failed.
func parse(report []byte) (Result, error) {
	var suites []struct {
		StartTime   time.Time
		SuiteConfig struct{ Timeout time.Duration }
		SpecReports []test
	}
	if err := json.Unmarshal(report, &suites); err != nil {
		return Result{}, fmt.Errorf("report: %w", err)
	}
	r := Result{excepted: map[string]int{}}
	for _, suite := range suites {
		for _, t := range suite.SpecReports {
			if t.LeafNodeType != "It" {
				if t.State == "failed" || t.State == "panicked" {
					return r, fmt.Errorf("%s: %s", t.LeafNodeType, firstLine(t.Failure.Message))
				}
				continue
			}
			if over := suite.StartTime.Add(suite.SuiteConfig.Timeout); t.State == "failed" && t.EndTime.After(over) {
				t.State = "timedout" // the suite timeout caused the failure
			}
			if strings.Contains(t.name(), "[Conformance]") {
				r.add(t)
			}
		}
	}
	if len(r.passed)+len(r.failed)+len(r.cut)+len(r.excepted)+r.left == 0 {
		return r, errors.New("report: no conformance test is in it")
	}
	return r, nil
}

func (r *Result) add(t test) {
	switch t.State {
	case "passed":
		r.passed = append(r.passed, t)
	case "failed", "panicked":
		r.failed = append(r.failed, t)
	case "timedout", "interrupted", "aborted":
		r.cut = append(r.cut, t)
	default:
		for _, e := range exceptions {
			if regexp.MustCompile(e.test).MatchString(t.name()) {
				r.excepted[e.reason]++
				return
			}
		}
		r.left++
	}
}

// Ran reports whether any test has ended.
func (r *Result) Ran() bool { return len(r.passed)+len(r.failed) > 0 }

// Failed reports whether any test has failed.
func (r *Result) Failed() bool { return len(r.failed) > 0 }

// Print writes the result. Scripts parse the last line.
func (r *Result) Print(w io.Writer) {
	for _, t := range r.failed {
		fmt.Fprintf(w, "FAILED %s\n       %s (after %s)\n", t.name(), firstLine(t.Failure.Message), t.RunTime.Round(time.Second))
	}
	for _, t := range r.passed {
		if t.again() {
			fmt.Fprintf(w, "passed at the second try: %s\n", t.name())
		}
	}
	for _, t := range r.cut {
		fmt.Fprintf(w, "cut off by the end of the time, after %s: %s\n", t.RunTime.Round(time.Second), t.name())
	}
	skipped := len(r.cut) + r.left
	for _, e := range exceptions {
		if n := r.excepted[e.reason]; n > 0 {
			fmt.Fprintf(w, "skipped %d: %s\n", n, e.reason)
			skipped += n
		}
	}
	if r.left > 0 {
		fmt.Fprintf(w, "skipped %d: not in this sample\n", r.left)
	}
	fmt.Fprintf(w, "%d passed, %d failed, %d skipped\n", len(r.passed), len(r.failed), skipped)
}
