package etcd

import "slices"

// Verdict is the next step to take.
type Verdict string

// The verdicts.
const (
	Look     Verdict = "look"      // a fact is missing: Action.Need
	Start    Verdict = "start"     // start the member from its own data, state existing, or leave it running
	Create   Verdict = "create"    // swap in the first record
	Begin    Verdict = "begin"     // start the first member, state new
	Join     Verdict = "join"      // join the running cluster
	Claim    Verdict = "claim"     // swap: this data is on this instance, and not lost
	Relist   Verdict = "relist"    // swap: this running member is in the cluster, although the record lacks it
	PutBack  Verdict = "put back"  // swap in the record that a replication has overwritten
	Report   Verdict = "report"    // swap: this instance's data is lost
	Position Verdict = "position"  // swap: record this data's log position
	TakeOver Verdict = "take over" // swap: start the next generation in place of a holder that is gone
	Restore  Verdict = "restore"   // swap in the next generation if needed, then build it from a backup
	Rescue   Verdict = "rescue"    // swap in the next generation if needed, then build it from this data
	SetAside Verdict = "set aside" // move the data aside, because it must not be started
	Halt     Verdict = "halt"      // stop etcd at once
	Wait     Verdict = "wait"      // check again until the deadline
	Stop     Verdict = "stop"      // the operator has to intervene
)

// Action is a verdict with the rule that produced it, the reason, and a hint for the operator.
type Action struct {
	Verdict Verdict
	Row     string
	Why     string
	Hint    string
	Command string // completes Hint, if that ends with a command to run on this node
	Need    Need
}

// Rule is one row of the decision table.
//
// The order of the terms in When matters. Some facts cost a request to EC2, the peers or the store, and are gathered only when a term
// reaches for them: Decide then returns Look, and is called again. So cheap terms come first, or a healthy node would wait for EC2.
type Rule struct {
	Name string // as in the status
	When func(s *assessment) bool
	Then Verdict
	Why  func(s *assessment) string
	Hint string // what the operator can do
	// Awaits returns the instances that the rule waits for, if any. Their states in EC2 are added to Why, and may change Hint.
	Awaits func(s *assessment) []string

	// These are for docs/reference/etcd-decisions.md, and decide nothing.
	Means  string
	Remedy string // advice that Hint lacks
	Needs  attention
}

// attention says when a decision needs an operator.
type attention int

const (
	noOperator attention = iota
	operatorIfItLasts
	operatorNow
)

// decisionTable has the rules in their order. The first one that matches wins, so each may assume that none before it did. The groups
// are in rules_*.go, and their comments name the rules of docs/reference/lineage.md.
//
// To add a rule, put it into its group and into the model in test/model, and run `make golden`. Tests fail until all three agree.
var decisionTable = slices.Concat(
	// Is there a record, and does the data belong to it?
	afterFailover,
	unreadableRecord,
	eventsWithoutRecord,
	noRecord,
	otherStore,
	eventsOfOtherLineage,
	otherLineage,
	closedByMove,
	outdatedRecord,

	// There is data.
	etcdRuns,
	interruptedRescue,
	olderGeneration,
	displacedData,
	ownData,

	// There is none.
	unfinishedStart,
	membersLeft,
	eventsWithoutBackup,
	allGone,
)

// Decide returns the next action. It is pure and total: every combination of facts matches a rule.
func Decide(f Facts) Action {
	s := &assessment{Facts: f}
	for _, row := range decisionTable {
		holds := row.When(s)
		if s.missing != "" {
			return Action{Verdict: Look, Row: row.Name, Need: s.missing}
		}
		if !holds {
			continue
		}
		action := Action{Verdict: row.Then, Row: row.Name, Why: row.Why(s), Hint: row.Hint}
		if row.Awaits != nil {
			action = f.Instances.explain(action, row.Awaits(s))
		}
		return action
	}
	return Action{Verdict: Stop, Row: "none", Why: "no rule fits what was observed", Hint: "report this with the agent's log"}
}

const (
	hintRead  = "allow s3:GetObject and s3:ListBucket on the store; without ListBucket S3 answers 403 for what does not exist"
	hintAdopt = "restore etcd/*/lineage.json from the bucket's older versions, or write a new one with `rekindle etcd adopt`"
	hintCopy  = "if that instance works, let this node reach etcd there: this data is then set aside as a copy; if it does not, stop it: " +
		"this node then continues with the data, or with a newer backup"
	hintVoters  = "start the instances that are stopped; if one is lost for good, terminate it, or run `rekindle etcd recover`"
	hintVolumes = "attach them to new masters; otherwise this node continues without them five minutes after it finds their instances gone"
	hintBackup  = "bring a member's volume back, or put a backup under etcd/*/backups; then run `rekindle etcd recover`. " + HintEmpty
)

// HintEmpty says how to begin again in place of a cluster that is gone. It advises no deletion, because the store may be all that is left.
const HintEmpty = "To begin an empty cluster instead, publish to an unused prefix, and launch new nodes with that as their store: see docs/guides/begin-anew.md"

func why(text string) func(*assessment) string { return func(*assessment) string { return text } }
