package config

import (
	"fmt"
	"testing"
)

func TestOnlyTheNextMinorCanBeTried(t *testing.T) {
	const next = NewestMinor + 1
	for _, c := range []struct {
		version, tried int
		accepted       bool
	}{
		{next, next, true},
		{NewestMinor, next, true},        // before the upgrade
		{NewestMinor, NewestMinor, true}, // the agent has learnt it since
		{NewestMinor, next + 1, true},    // it is meant for newer agents
		{next, NewestMinor, false},       // left from the last upgrade
		{next + 1, next + 1, false},
		{OldestMinor - 1, OldestMinor - 1, false},
	} {
		text := fmt.Sprintf(`kubernetes: {version: 1.%d.0, tryMinor: "1.%d"}`, c.version, c.tried)
		if _, problems := Load(Layer{Data: []byte(text)}); (problems.Err() == nil) != c.accepted {
			t.Errorf("%s: got %v, want accepted: %t", text, problems.Err(), c.accepted)
		}
	}
}
