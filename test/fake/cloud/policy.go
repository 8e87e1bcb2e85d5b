package cloud

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// statement is a part of an identity-based policy. (IAM User Guide, "IAM JSON policy element reference")
type statement struct {
	Effect           string
	Action, Resource oneOrMore
	Condition        map[string]map[string]oneOrMore // by operator and key
}

type oneOrMore []string

// UnmarshalJSON takes a string or a list of them.
func (o *oneOrMore) UnmarshalJSON(data []byte) error {
	var one string
	if json.Unmarshal(data, &one) == nil {
		*o = oneOrMore{one}
		return nil
	}
	return json.Unmarshal(data, (*[]string)(o))
}

// operators compare the values of a request with those of a policy. A key that the request lacks has none.
var operators = map[string]func(have, want []string) bool{
	"StringEquals": func(have, want []string) bool { return len(have) == 1 && slices.Contains(want, have[0]) },
	"StringLike":   func(have, want []string) bool { return len(have) == 1 && filter{values: want}.matches(have...) },
	"Null":         func(have, want []string) bool { return slices.Contains(want, fmt.Sprint(len(have) == 0)) },
	"ForAnyValue:StringEquals": func(have, want []string) bool {
		return slices.ContainsFunc(have, func(value string) bool { return slices.Contains(want, value) })
	},
	"ForAllValues:StringEquals": func(have, want []string) bool {
		return !slices.ContainsFunc(have, func(value string) bool { return !slices.Contains(want, value) })
	},
}

// SetPolicy limits a role to what an IAM policy allows, with its resources and conditions. It refuses what it cannot evaluate.
func (c *Cloud) SetPolicy(role, document string) error {
	var policy struct {
		Version   string
		Statement []statement
	}
	decoder := json.NewDecoder(strings.NewReader(document))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&policy); err != nil {
		return fmt.Errorf("policy of %s: %w", role, err)
	}
	for _, s := range policy.Statement {
		unknown := func(operator string) bool { return operators[operator] == nil }
		if s.Effect != "Allow" || slices.ContainsFunc(slices.Collect(maps.Keys(s.Condition)), unknown) {
			return fmt.Errorf("policy of %s: cannot evaluate %v", role, s)
		}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.policies[role] = policy.Statement
	return nil
}

// Denials returns what the policies of SetPolicy have denied so far.
func (c *Cloud) Denials() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Sorted(maps.Keys(c.denials))
}

// permitted reports whether the caller's policy, if it has one, allows each of the request's demands.
func (a *call) permitted() bool {
	policy, limited := a.policies[a.caller.role]
	if !limited {
		return true
	}

	dry := ""
	if a.form.get("DryRun") == "true" {
		dry = ", in a dry run"
	}
	for _, d := range a.demands() {
		if !slices.ContainsFunc(policy, d.allowedBy) {
			a.denials[fmt.Sprintf("%s: %s on %s%s", a.caller.role, d.action, d.resource, dry)] = true
			return false
		}
	}
	return true
}

func (d demand) allowedBy(s statement) bool {
	for operator, conditions := range s.Condition {
		for key, want := range conditions {
			if !operators[operator](d.keys[key], want) {
				return false
			}
		}
	}
	return filter{values: s.Action}.matches(d.action) && filter{values: s.Resource}.matches(d.resource)
}
