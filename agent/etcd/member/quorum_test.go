package member

import (
	"strings"
	"testing"
)

func TestSpared(t *testing.T) {
	for voters, want := range map[int]string{ // one word per number of healthy other voters
		1: "yes", 2: "yes yes", 3: "yes no yes", 4: "yes yes no yes", 5: "yes yes no yes yes",
	} {
		var got []string
		for others := range voters {
			got = append(got, map[bool]string{true: "yes", false: "no"}[canRestartVoter(voters, others)])
		}
		if text := strings.Join(got, " "); text != want {
			t.Errorf("%d voters: %s, want %s", voters, text, want)
		}
	}
}
