package scripts

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// as runs rekindle with the keys of a person whose IAM policy is in the file JOB.json.
func as(s script, args []string) error {
	if len(args) < 2 || s.site == nil {
		return errors.New("usage: as JOB [EXIT CODE] ARG..., with a bucket")
	}
	keys, err := s.site.Employ(context.Background(), args[0], s.ReadFile(args[0]+".json"))
	if err != nil {
		return err
	}

	want, args := cutExitCode(args[1:])
	got, err := s.withKeys(append(s.site.Publisher(), keys...), args)
	if err == nil && got != want {
		err = fmt.Errorf("rekindle %s: exit code %d, want %d", strings.Join(args, " "), got, want)
	}
	return err
}

// readable prints the store's keys that a person can read.
func readable(s script, args []string) error {
	if len(args) != 1 || s.site == nil {
		return errors.New("usage: readable JOB, with a bucket")
	}
	keys, err := s.site.Readable(context.Background(), args[0], s.ReadFile(args[0]+".json"))
	fmt.Fprintln(s.Stdout(), strings.Join(keys, "\n"))
	return err
}
