package scripts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"rekindle/agent/health/scaling"
	"rekindle/test/fake/cloud"
	"rekindle/test/lab/boots/site"
	"rekindle/test/lab/groups"
	"rekindle/test/storm/witness/wait"
)

// group makes an Auto Scaling group of one instance, with a termination hook.
func group(s script, args []string) error {
	if len(args) < 3 {
		return errors.New("usage: group NAME ROLE USER-DATA [launch-hook] [TAG=VALUE...]")
	}
	if err := s.open(); err != nil {
		return err
	}

	spec := cloud.GroupSpec{
		Name: args[0], Desired: 1, Tags: map[string]string{"rekindle:role": args[1]},
		Template: cloud.InstanceSpec{Role: site.Role, UserData: []byte(s.expanded(args[2])), Metadata: cloud.MetadataOptions{Tags: true}},
		Hooks: []cloud.Hook{
			{Name: "terminate", Transition: cloud.Terminating, Heartbeat: 10 * time.Minute, Default: "CONTINUE"},
		},
	}
	for _, arg := range args[3:] {
		if key, value, isTag := strings.Cut(arg, "="); isTag {
			spec.Tags[key] = value
		} else {
			spec.Hooks = append(spec.Hooks, cloud.Hook{Name: "launch", Transition: cloud.Launching})
		}
	}
	return s.site.Cloud.CreateGroup(spec)
}

// refresh gives a group another AMI, and starts a refresh with the module's preferences. Without an AMI it cancels the refresh.
func refresh(s script, args []string) error {
	if len(args) == 0 || s.site == nil {
		return errors.New("usage: refresh GROUP [AMI], after group")
	}
	s.site.Cloud.CancelRefresh(args[0])
	if len(args) == 1 {
		return nil
	}

	template := s.site.Cloud.Group(args[0]).Template
	template.ImageID = args[1]
	s.site.Cloud.SetTemplate(args[0], template)
	how, err := groups.Settings{}.Refresh(args[0], false)
	return errors.Join(err, s.site.Cloud.Refresh(args[0], how))
}

// members waits until a group's members have these lifecycle states, oldest first.
func members(s script, args []string) error {
	if len(args) == 0 || s.site == nil {
		return errors.New("usage: members GROUP STATE..., after group")
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()

	return wait.For(ctx, "the group's members", func() error {
		var got []string
		for _, m := range s.site.Cloud.Group(args[0]).Members {
			got = append(got, m.State)
		}
		if !slices.Equal(got, args[1:]) {
			return fmt.Errorf("got %v, want %v", got, args[1:])
		}
		return nil
	})
}

// machineFor launches an instance, or takes the one that a group has launched last.
func (s script) machineFor(name, group string, spec cloud.InstanceSpec, config map[string]any) (*site.Machine, error) {
	if group == "" {
		return s.site.Launch(name, spec, config)
	}
	members := s.site.Cloud.Group(group).Members
	if len(members) == 0 {
		return nil, fmt.Errorf("group %s has no instance", group)
	}
	return s.site.Adopt(name, s.site.Cloud.Instance(members[len(members)-1].InstanceID), config)
}

// suspend suspends more of a group's processes. Without a process it resumes them all.
func suspend(s script, args []string) error {
	if len(args) == 0 || s.site == nil {
		return errors.New("usage: suspend GROUP [PROCESS...], after group")
	}
	if len(args) == 1 {
		s.site.Cloud.Resume(args[0], scaling.Replacing...)
	}
	s.site.Cloud.Suspend(args[0], args[1:]...)
	return nil
}

// impair fails an instance's status check, or gives it a host on which it never finishes shutting down.
func impair(s script, args []string) error {
	kinds := map[string]cloud.Impairment{"check": {InstanceCheck: true}, "host": {BadHost: true}}
	if len(args) != 2 || s.machines[args[0]] == nil || kinds[args[1]] == (cloud.Impairment{}) {
		return errors.New("usage: impair NAME check|host")
	}
	s.site.Cloud.Impair(s.machines[args[0]].ID, kinds[args[1]])
	return nil
}

func backdate(s script, args []string) error {
	if len(args) != 2 || s.machines[args[0]] == nil {
		return errors.New("usage: backdate NAME DURATION")
	}
	by, err := time.ParseDuration(args[1])
	s.site.Cloud.BackdateShutdown(s.machines[args[0]].ID, by)
	return err
}

// remedy runs the command that the last output has on a line of its own. There must be exactly one.
func remedy(s script, args []string) error {
	if len(args) != 1 {
		return errors.New("usage: remedy TEXT")
	}
	var found []string
	for line := range strings.Lines(s.ReadFile("stdout")) {
		if program, _, _ := strings.Cut(strings.TrimSpace(line), " "); slices.Contains([]string{"aws", "rekindle", "sudo"}, program) {
			found = append(found, strings.TrimSpace(line))
		}
	}
	if len(found) != 1 || !strings.Contains(found[0], args[0]) {
		return fmt.Errorf("the output has the commands %q, want one with %q", found, args[0])
	}
	return s.typed(found[0])
}

// shellFunctions stand before a command that an operator types. The AWS CLI gets its endpoint as a flag, because older versions ignore
// the variable.
const shellFunctions = `sudo() { "$@" --root "$ROOT"; }
aws() { case $1 in s3*) command aws "$@" --endpoint-url "$AWS_ENDPOINT_URL_S3" ;; *) command aws "$@" --endpoint-url "$AWS_ENDPOINT_URL" ;; esac; }
`

// typed runs a command in bash, with an administrator's keys, or on the current instance if it begins with sudo.
func (s script) typed(command string) error {
	s.Logf("$ %s", command)
	shell := []string{"bash", "-c", shellFunctions + command}
	if !strings.HasPrefix(command, "sudo ") {
		env := []string{"AWS_ENDPOINT_URL=" + s.site.API.URL, "AWS_DEFAULT_REGION=" + s.Getenv("REGION"), "PATH=" + s.Getenv("PATH")}
		shell = slices.Concat(s.site.Publisher(), env, shell)
	}
	return s.Exec("env", shell...)
}

func scale(s script, args []string) error {
	if len(args) != 2 || s.site == nil {
		return errors.New("usage: scale GROUP SIZE, after group")
	}
	size, err := strconv.Atoi(args[1])
	if err != nil {
		return err
	}
	return s.site.Cloud.SetDesired(args[0], size)
}
