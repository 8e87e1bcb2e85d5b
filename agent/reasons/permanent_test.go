package reasons

import (
	"errors"
	"fmt"
	"slices"
	"testing"
)

// Every reason must be listed as permanent or recoverable. That decides whether a failing instance is handed back to its Auto Scaling
// group.
func TestEveryReasonIsMendedOrLasts(t *testing.T) {
	all := constants(t)
	for _, r := range all {
		if slices.Contains(permanentReasons, r) == slices.Contains(recoverableReasons, r) {
			t.Errorf("%s has to be in one of the lists of lasting.go", r)
		}
	}
	if listed := len(permanentReasons) + len(recoverableReasons); listed != len(all) {
		t.Errorf("%d reasons are listed, there are %d", listed, len(all))
	}
}

func TestLasts(t *testing.T) {
	broken := Fail(ConfigInvalid, "", errors.New("unknown key"))
	for name, c := range map[string]struct {
		err  error
		want bool
	}{
		"none":                  {FromLaunch(nil), false},
		"user-data":             {fmt.Errorf("read: %w", FromLaunch(broken)), true},
		"cluster.yaml":          {broken, false},
		"metadata is not there": {FromLaunch(Fail(IMDSUnreached, "", errors.New("no answer"))), false},
		"no reason":             {FromLaunch(errors.New("disk")), false},
	} {
		if got := IsPermanent(c.err); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
	if reason, _ := Of(FromLaunch(broken)); reason != ConfigInvalid {
		t.Errorf("the mark hides the reason: %s", reason)
	}
}
