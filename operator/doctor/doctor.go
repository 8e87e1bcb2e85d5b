package doctor

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/status/reasons"
)

// State is the outcome of a check.
type State string

// The states.
const (
	OK      State = "ok"
	Warning State = "warning" // the cluster works, but less safely or at a higher cost
	Failed  State = "failed"
	Unknown State = "unknown" // the check could not be made
)

// Finding is one result of a check.
type Finding struct {
	Check   string `json:"check"`
	State   State  `json:"state"`
	Message string `json:"message"`
	Remedy  string `json:"remedy,omitempty"`
}

// Has reports whether any finding is in a state.
func Has(all []Finding, state State) bool {
	return slices.ContainsFunc(all, func(f Finding) bool { return f.State == state })
}

// checkTimeout bounds each check. A service without an endpoint in a closed network never answers.
const checkTimeout = 10 * time.Second

// check is one named check. Its findings need not name it.
type check struct {
	name string
	run  func(context.Context) []Finding
}

// runAll runs checks side by side, and returns their findings in the order of the checks.
func runAll(ctx context.Context, checks ...check) []Finding {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	found := make([][]Finding, len(checks))
	var running sync.WaitGroup
	for i, c := range checks {
		running.Go(func() { found[i] = named(c.name, c.run(ctx)) })
	}
	running.Wait()
	return slices.Concat(found...)
}

func named(name string, all []Finding) []Finding {
	for i := range all {
		all[i].Check = name
	}
	return all
}

func passed(format string, args ...any) []Finding {
	return []Finding{{State: OK, Message: fmt.Sprintf(format, args...)}}
}

func problem(state State, remedy, format string, args ...any) []Finding {
	return []Finding{{State: state, Message: fmt.Sprintf(format, args...), Remedy: remedy}}
}

// orPassed returns the problems, or says that there are none.
func orPassed(problems []Finding, format string, args ...any) []Finding {
	if len(problems) > 0 {
		return problems
	}
	return passed(format, args...)
}

// fromError returns the finding for a request that has failed.
func fromError(state State, err error) []Finding {
	err = aws.Explain(err)
	_, remedy := reasons.Of(err)
	return problem(state, remedy, "%s", reasons.Message(err))
}

// cannotAsk is fromError for a request that only the doctor makes.
func cannotAsk(action string, err error) []Finding {
	if aws.Denied(err) {
		return problem(Unknown, "run it with credentials that allow "+action, "%s is denied", action)
	}
	return fromError(Unknown, err)
}

// notChecked is cannotAsk for a check that passes all the same, so that credentials and endpoints that sufficed for a release still do.
func notChecked(action string, err error) []Finding {
	return passed("not checked: %s", cannotAsk(action, err)[0].Message)
}
