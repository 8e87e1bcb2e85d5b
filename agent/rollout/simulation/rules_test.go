package simulation

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"rekindle/agent/rollout/annotation"
)

var withoutRules = flag.Bool("rules", false, "run TestEachRuleIsNeeded, which compiles this package once for each rule")

// rules says how to take each rule of ../doc.go out of the source, and which invariant must then break. The search begins at seed.
var rules = []struct {
	name, file, has, without string
	breaks                   invariant
	seed                     int
}{
	{name: "1 an outage is no failure", file: "follower/boot_fallback.go", breaks: unknownWaits, seed: 60,
		has: "m.Outage = found == watch.Unclear", without: "m.Outage = false"},
	{name: "1 a correction ends a failing trial", file: "follower/trial.go", breaks: takesCorrection, seed: firstScene + 8,
		has: "f.isCorrected(ctx, t, failures)", without: "false"},
	{name: "2 a probe without a result is no pass", file: "follower/trial.go", breaks: oneTries, seed: 2,
		has: "failures := counting(t, f.failures)", without: "failures := slices.DeleteFunc(counting(t, f.failures), func(f readiness.Failure) bool { return f.Unknown })"},
	{name: "2 a sick node proves nothing", file: "follower/proof.go", breaks: stableIsProved, seed: firstScene,
		has: "newWork, t.Touches,", without: "newWork,"},
	{name: "3 each kind has a first node", file: "decision/wave.go", breaks: oneTries, seed: 0,
		has: "inKind <= w.proofs[kind]", without: "inKind <= len(w.Roles[r.Role].Tried)"},
	{name: "3 each kind has a stable publication", file: "choice/stable.go", breaks: stableIsProved, seed: firstScene + 7,
		has: "= ids(entry.Stable),", without: "= ids(role.Stable),"},
	{name: "3 a wave takes its share", file: "decision/wave.go", breaks: fairWaves, seed: 23,
		has: "earned && fair &&", without: "earned && (fair || true) &&"},
	{name: "4 a boot is a trial", file: "follower/boot.go", breaks: stableIsProved, seed: firstScene + 4,
		has: "f.putOnTrial(with)", without: ""},
	{name: "4 no fallback takes what is held", file: "choice/choice.go", breaks: safeFallback, seed: firstScene + 20,
		has: "!r.Paused.IsZero() || slices.Contains", without: "slices.Contains"},
	{name: "4 no fallback upgrades", file: "follower/boot_fallback.go", breaks: safeFallback, seed: firstScene + 3,
		has: "h.oneWay = r.Running.OneWay(c)", without: ""},
	{name: "5 a failed boot is evidence", file: "follower/boot.go", breaks: failedBootBinds, seed: firstScene + 1,
		has: "memory.WithRejections(m.Rejected, m.AtFault...)", without: "m.Rejected"},
	{name: "6 the way back outlasts the roll-out", file: "record/limits.go", breaks: lateRecovers, seed: firstScene + 5,
		has: "WayBackFor = time.Hour", without: "WayBackFor = time.Second"},
	{name: "6 the way back outlasts the next publication", file: "follower/next.go", breaks: lateRecovers, seed: firstScene + 5,
		has: "if f.Memory.Phase() == memory.PhasePassed {", without: "if false {"},
	{name: "7 an ending node gets no turn", file: "follower/follower.go", breaks: noTurnForEnding, seed: 23,
		has: "f.Ending != nil && f.Ending()", without: "false"},
	{name: "7 no node holds the others up", file: "decision/stuck.go", breaks: reachesAll, seed: firstScene + 23,
		has: "patience = 15 * time.Minute", without: "patience = 15 * time.Hour"},
}

// The simulation fails without each rule. Without -rules, this only checks that the table fits the source.
func TestEachRuleIsNeeded(t *testing.T) {
	for _, rule := range rules {
		t.Run(rule.name, func(t *testing.T) {
			file := filepath.Join("..", rule.file)
			source, err := os.ReadFile(file)
			if got := strings.Count(string(source), rule.has); err != nil || got != 1 {
				t.Fatalf("%s has %q %d times (%v), want once", rule.file, rule.has, got, err)
			}
			if !*withoutRules {
				return
			}

			changed, overlay := filepath.Join(t.TempDir(), "changed.go"), filepath.Join(t.TempDir(), "overlay.json")
			err = errors.Join(os.WriteFile(changed, []byte(strings.Replace(string(source), rule.has, rule.without, 1)), 0o600),
				os.WriteFile(overlay, []byte(annotation.Encode(&object{"Replace": object{file: changed}})), 0o600))
			if err != nil {
				t.Fatal(err)
			}

			out, _ := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-overlay", overlay, "-run", "TestSimulation$", ".",
				"-args", "-seed", fmt.Sprint(rule.seed), "-seeds", "100", "-find", string(rule.breaks)).CombinedOutput()
			_, found, fails := strings.Cut(string(out), "found: ")
			if !fails {
				t.Fatalf("no seed violates %q:\n%s", rule.breaks, out)
			}
			t.Log(strings.SplitN(found, "\n", 2)[0])
		})
	}
}

type object = map[string]any
