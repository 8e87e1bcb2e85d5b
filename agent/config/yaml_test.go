package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// Files written by people, editors and other programs are parsed as intended, or rejected with a cause.
func TestAsPeopleSaveIt(t *testing.T) {
	for name, c := range map[string]struct {
		text string
		want map[string]string // the expected env; nil if rejected
	}{
		"a value that begins with #": {"CLUSTER=c\nCHANNEL=#ops\nEMPTY= # nothing\nSHORT=a # b\n", map[string]string{"CHANNEL": "#ops", "EMPTY": "", "SHORT": "a"}},
		"JSON with pairs of escapes": {`{"cluster":"c","env":{"TEAM":"\ud83d\ude80 \u00e9","PATH_":"C:\\ud83d\\ude80"}}`,
			map[string]string{"TEAM": "🚀 é", "PATH_": `C:\ud83d\ude80`}},
		"typography in a text":          {"cluster: c\nenv: {MOTTO: “so”}\n", map[string]string{"MOTTO": "“so”"}},
		"typographic quotes in a flag":  {"cluster: c\nkubelet: {extraArgs: {v: “2”}}\n", nil},
		"typographic quotes in sysctls": {"cluster: c\nsysctls: {vm.max_map_count: “262144”}\n", nil},
		"a no-break space":              {"cluster: c\nstore: s3://bucket/prod\u00a0\n", nil},
	} {
		got, problems := Check(name, []byte(c.text))
		if c.want == nil {
			if problems.Err() == nil {
				t.Errorf("%s: accepted", name)
			}
			continue
		}
		if problems.Err() != nil {
			t.Errorf("%s: %v", name, problems.Err())
			continue
		}
		for key, value := range c.want {
			if got.Env[key] != value {
				t.Errorf("%s: %s is %q, want %q", name, key, got.Env[key], value)
			}
		}
	}
}

// Exceeding the value limit gives one error about the limit, and none about the value that was cut off.
func TestTooManyValues(t *testing.T) {
	var text strings.Builder
	text.WriteString("cluster: c\ncontainerd:\n  registries:\n")
	for i := range maxNodes / 5 {
		fmt.Fprintf(&text, "    - host: r%d.example.com\n      mirrors: [{url: \"https://m%d.internal/v2\"}]\n", i, i)
	}
	_, problems := Check("many.yaml", []byte(text.String()))
	problems = slices.DeleteFunc(problems, func(p Problem) bool { return p.Warning }) // ignore the EC2 size warning
	if len(problems) != 1 || !strings.Contains(problems[0].Message, "more than 50,000 values") {
		t.Errorf("got %v", problems)
	}
}

func TestNoBreakSpaceAfterAKey(t *testing.T) {
	_, problems := Check("a.yaml", []byte("cluster: c\nnode:\n  maxPods:\u00a05\n  labels: {}\n"))
	if got, want := fmt.Sprint(problems.Err()), "a.yaml:3:1: a no-break space"; !strings.Contains(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}
