package storm

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"
)

// patience is how long after a front the operator lets the cluster heal by itself, before typing what the status prints.
const patience = 6 * time.Minute

// printedCommand matches a command that the status prints on a line of its own.
var printedCommand = regexp.MustCompile(`(?m)^ +((?:rekindle|aws|kubectl) .*)$`)

// typeRemedy types the first command that the status prints. It returns that command, or an error with the status if it has none.
func (s *storm) typeRemedy(ctx context.Context) (string, error) {
	said, _ := s.Command(ctx, "status", s.store()) // it fails, since the cluster is not healthy
	found := printedCommand.FindStringSubmatch(said)
	if found == nil {
		return "", fmt.Errorf("the status names no command:\n%s", said)
	}

	for command := range strings.SplitSeq(found[1], " && ") {
		if err := s.typeCommand(ctx, strings.Fields(command)); err != nil {
			return found[1], fmt.Errorf("%s: %w", command, err)
		}
	}
	return found[1], nil
}

func (s *storm) typeCommand(ctx context.Context, words []string) (err error) {
	switch {
	case words[0] == "rekindle":
		_, err = s.Command(ctx, words[1:]...)
	case words[0] == "kubectl" && s.Kubectl != nil:
		_, err = s.Kubectl(ctx, "", words[1:]...)
	case words[0] == "aws":
		admin := s.Cloud.AdminCredentials()
		cmd := exec.CommandContext(ctx, "aws", append(words[1:], "--endpoint-url", s.API)...)
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "AWS_ACCESS_KEY_ID=" + admin.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + admin.SecretAccessKey,
			"AWS_DEFAULT_REGION=" + s.Cloud.Region(), "AWS_EC2_METADATA_DISABLED=true"}
		if out, failed := cmd.CombinedOutput(); failed != nil {
			err = fmt.Errorf("%w: %s", failed, out)
		}
	default:
		err = errors.New("this world cannot run it")
	}
	return err
}

// rescue types the status's command for a cluster that should have healed by itself, and reports whether there is one.
func (s *storm) rescue(ctx context.Context) bool {
	command, err := s.typeRemedy(ctx)
	if command != "" {
		s.find(fmt.Errorf("a person was needed: %s after the front, the storm typed `%s`", patience, command), err)
	}
	return command != ""
}

// retry types `rollout retry` if the roll-out's status names it, and reports whether it does. That breaks a promise, unless faults have
// met a publication on its way.
func (s *storm) retry(ctx context.Context, said string, front Front) bool {
	if !strings.Contains(said, "rekindle rollout retry") {
		return false
	}
	publishes := slices.ContainsFunc(front, func(e Event) bool { return kindOf(e).publishes })
	faults := slices.ContainsFunc(front, func(e Event) bool { return !kindOf(e).planned && !kindOf(e).publishes })
	if !publishes || !faults {
		s.find(fmt.Errorf("a good publication is not stable:\n%s", said))
	}

	h := &Happening{Event: Event{Kind: "the operator types rollout retry"}, Notes: []string{said}}
	s.happen(ctx, h, func(ctx context.Context, s *storm, _ *Happening) error {
		s.publishing.Lock()
		defer s.publishing.Unlock()
		_, err := s.Command(ctx, append([]string{"rollout", "retry", s.store()}, s.signing()...)...)
		return err
	})
	return true
}
