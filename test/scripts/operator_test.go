package scripts

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"
)

// cutExitCode takes an optional exit code from the start of a command's arguments.
func cutExitCode(args []string) (int, []string) {
	if len(args) > 0 {
		if code, err := strconv.Atoi(args[0]); err == nil {
			return code, args[1:]
		}
	}
	return 0, args
}

// exitCode runs rekindle.
func (s script) exitCode(args []string) (int, error) {
	err := s.Exec(s.programs.Rekindle, args...)
	if ended, ok := errors.AsType[*exec.ExitError](err); ok {
		return ended.ExitCode(), nil
	}
	return 0, err
}

// asAdministrator runs rekindle with an administrator's keys, and the region's endpoints.
func (s script) asAdministrator(args []string) (int, error) {
	return s.withKeys(s.site.Publisher(), args)
}

func (s script) withKeys(env, args []string) (int, error) {
	endpoints := []string{"AWS_ENDPOINT_URL_EC2=" + s.site.API.URL, "AWS_ENDPOINT_URL_AUTO_SCALING=" + s.site.API.URL}
	for _, variable := range append(env, endpoints...) {
		key, value, _ := strings.Cut(variable, "=")
		defer s.Setenv(key, s.Getenv(key))
		s.Setenv(key, value)
	}
	return s.exitCode(slices.Concat(args, []string{"--endpoint", s.Getenv("S3"), "--path-style"}))
}

func (s script) administer(want int, args []string) error {
	got, err := s.asAdministrator(args)
	if err == nil && got != want {
		err = fmt.Errorf("rekindle %s: exit code %d, want %d", strings.Join(args, " "), got, want)
	}
	return err
}

// overview runs `rekindle status $STORE` until it has an exit code and prints a text.
func overview(s script, args []string) error {
	code, args := cutExitCode(args)
	if len(args) == 0 {
		return errors.New("usage: overview [EXIT CODE] TEXT [FLAG...]")
	}
	for start := time.Now(); ; time.Sleep(time.Second) {
		err := s.administer(code, append([]string{"status", s.Getenv("STORE")}, args[1:]...))
		if err == nil && !strings.Contains(s.ReadFile("stdout"), args[0]) {
			err = fmt.Errorf("rekindle status STORE does not print %q", args[0])
		}
		if err == nil || time.Since(start) > 2*patience {
			return err
		}
	}
}
