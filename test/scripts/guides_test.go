package scripts

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"rekindle/internal/doctest"
)

// follow runs a command as a page of the manual has it.
func follow(s script, args []string) error {
	if len(args) < 2 || len(args) > 3 {
		return errors.New("usage: follow PAGE TEXT [EXIT CODE,...]")
	}
	command, err := doctest.Command(args[0]+".md", args[1])
	if err != nil {
		return err
	}
	s.Logf("$ %s", command)

	shell := []string{"bash", "-o", "pipefail", "-c", shellFunctions + command}
	if !strings.HasPrefix(command, "sudo ") && s.site != nil {
		env := []string{"AWS_ENDPOINT_URL=" + s.site.API.URL, "AWS_ENDPOINT_URL_S3=" + s.Getenv("S3"), "AWS_DEFAULT_REGION=" + s.Getenv("REGION"),
			"PATH=" + s.Getenv("PATH")}
		shell = slices.Concat(s.site.Publisher(), env, shell)
		if rest, ok := strings.CutPrefix(command, "rekindle publish "); ok {
			s.site.Audit.Published(s.MkAbs(strings.Fields(rest)[0]))
		}
	}

	code := 0
	err = s.Exec("env", shell...)
	if ended, ok := errors.AsType[*exec.ExitError](err); ok {
		code = ended.ExitCode()
	} else if err != nil {
		return err
	}

	want := "0"
	if len(args) == 3 {
		want = args[2]
	}
	if !slices.Contains(strings.Split(want, ","), fmt.Sprint(code)) {
		return fmt.Errorf("%s: exit code %d, want %s", command, code, want)
	}
	return nil
}
