package etcd

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"rekindle/internal/doctest"
)

var update = flag.Bool("update", false, "rewrite the page in docs/reference")

func TestReference(t *testing.T) {
	rules := slices.SortedFunc(slices.Values(decisionTable), func(a, b Rule) int { return cmp.Compare(a.Name, b.Name) })
	section := func(title string, needs attention) string {
		table := doctest.Table{{"decision", "meaning", "what to do"}}
		for _, rule := range rules {
			if rule.Needs == needs {
				remedy := cmp.Or(strings.Trim(rule.Hint+". "+rule.Remedy, ". "), "nothing")
				table.Add("`"+rule.Name+"`", doctest.Markdown(rule.Means), doctest.Markdown(remedy))
			}
		}
		return fmt.Sprintf("## Decisions that %s\n\n%s\n", title, &table)
	}

	text := section("need you", operatorNow) + section("need you if they last", operatorIfItLasts) + section("pass by themselves", noOperator)
	doctest.Generated(t, "reference/etcd-decisions.md", "agent/etcd", text, *update)
}

func TestEveryRuleIsExplained(t *testing.T) {
	for _, rule := range decisionTable {
		switch {
		case rule.Means == "":
			t.Errorf("%q has no Means", rule.Name)
		case rule.Needs == noOperator && (rule.Then == Stop || rule.Then == Wait):
			t.Errorf("%q holds the member back, but has no Needs", rule.Name)
		case rule.Needs != noOperator && rule.Hint+rule.Remedy == "":
			t.Errorf("%q needs an operator, but has neither Hint nor Remedy", rule.Name)
		}
	}
}
