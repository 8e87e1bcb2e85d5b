//go:build terraform

package terraform

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	scaling "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"rekindle/internal/released"
	"rekindle/test/lab/labtest"
)

// The module takes over a state of the last release, whose configuration stays as it is.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	for example, program := range map[string]string{"small": "tofu", "production": "terraform"} {
		t.Run(example, func(t *testing.T) {
			t.Parallel()
			m := startMoto(t, "eu-central-1")
			w := newWorkspaceFrom(t, m, program, example, releasedModule(t))
			if example == "production" {
				w.override(t, "create_karpenter_role = true")
			}
			w.apply(t, map[string]any{"ami_id": m.register(t, "first")})
			groups := w.outputs(t).Groups
			m.checkHooks(t, groups["master"], 180)

			labtest.Step(&t, "every hook and every instance stays", func(t *testing.T) { upgrade(t, m, w) })
			if example == "small" {
				labtest.Step(&t, "a removed pool has its hooks to the end", func(t *testing.T) { swapPool(t, m, w) })
				labtest.Step(&t, "a later change reaches a later pool", func(t *testing.T) { changeHook(t, m, w) })
				labtest.Step(&t, "a refused destroy leaves the hooks", func(t *testing.T) { destroyHooked(t, m, w) })
			}
		})
	}
}

func releasedModule(t *testing.T) fs.FS {
	t.Helper()
	dir := t.TempDir()
	const script = `git -C ../../.. archive "$0" terraform | tar xf - -C "$1"`
	if out, err := exec.CommandContext(t.Context(), "sh", "-c", script, released.Last, dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return os.DirFS(filepath.Join(dir, "terraform"))
}

func upgrade(t *testing.T, m *moto, w *workspace) {
	t.Helper()
	const script = `rm -r "$1"/*.tf "$1"/generated "$1"/modules && cp -r "$0"/*.tf "$0"/*.json "$0"/generated "$0"/policies "$0"/modules "$1"`
	update := exec.CommandContext(t.Context(), "sh", "-c", script, moduleDir, filepath.Join(w.dir, "../.."))
	if out, err := update.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	before := m.instanceIDs(t)

	w.must(t, "init")
	w.must(t, "plan", "-refresh-only")
	allowed := []string{"update aws_iam_role_policy", "update aws_autoscaling_group",
		"create terraform_data", "create aws_ssm_parameter", "create aws_launch_template", "create aws_autoscaling_group", "create aws_autoscaling_schedule"}
	for _, change := range w.plan(t) {
		if !slices.Contains(allowed, change) {
			t.Errorf("the plan has %q, want only %q", change, allowed)
		}
	}
	w.apply(t, nil)
	w.must(t, "plan", "-detailed-exitcode")

	for _, group := range w.outputs(t).Groups {
		m.checkHooks(t, group, 180)
	}
	if after := m.instanceIDs(t); !slices.Equal(before, after) {
		t.Errorf("the instances are %q, want %q", after, before)
	}
	m.checkNoTag(t, "moto:refresh")
	m.checkNoTag(t, "moto:unhooked")
}

func swapPool(t *testing.T, m *moto, w *workspace) {
	t.Helper()
	w.override(t, "pools = { later = {} }")
	w.apply(t, nil)
	w.must(t, "plan", "-detailed-exitcode")

	if running := m.instanceIDs(t); len(running) != 2 {
		t.Errorf("%q run, want the master and the new pool's node", running)
	}
	m.checkNoTag(t, "moto:unhooked")
	m.checkHooks(t, "demo-later", 180)
}

func changeHook(t *testing.T, m *moto, w *workspace) {
	t.Helper()
	file := filepath.Join(w.dir, "../../group_settings.json")
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	write(t, file, strings.Replace(string(text), "180", "240", 1))
	w.apply(t, nil)

	m.checkHooks(t, "demo-master", 240)
	m.checkHooks(t, "demo-later", 240)
	m.checkNoTag(t, "moto:unhooked")
}

func destroyHooked(t *testing.T, m *moto, w *workspace) {
	t.Helper()
	if out, err := w.run(t, "destroy", "-auto-approve"); err == nil || !strings.Contains(out, "apply force_destroy = true first") {
		t.Fatalf("destroy is not refused: %v\n%s", err, lastWords(out))
	}
	m.checkNoTag(t, "moto:unhooked")

	w.apply(t, map[string]any{"force_destroy": true})
	for range 2 { // an empty state too
		w.must(t, "destroy", "-auto-approve", "-parallelism=30")
	}
	if left := w.resources(t, ""); len(left) > 0 {
		t.Errorf("%d resources are left", len(left))
	}
}

// plan returns the changes that an apply would make, such as "delete,create aws_autoscaling_group".
func (w *workspace) plan(t *testing.T) (changes []string) {
	t.Helper()
	var plan struct {
		Changes []struct {
			Mode, Type string
			Change     struct{ Actions []string }
		} `json:"resource_changes"`
	}
	w.must(t, "plan", "-out=next.plan")
	if err := json.Unmarshal([]byte(w.must(t, "show", "-json", "next.plan")), &plan); err != nil {
		t.Fatal(err)
	}

	for _, c := range plan.Changes {
		if actions := strings.Join(c.Change.Actions, ","); c.Mode == "managed" && actions != "no-op" {
			changes = append(changes, actions+" "+c.Type)
		}
	}
	return changes
}

// checkHooks checks both hooks of a group. The termination hook's timeout is in seconds.
func (m *moto) checkHooks(t *testing.T, group string, timeout int) {
	t.Helper()
	request := &autoscaling.DescribeLifecycleHooksInput{AutoScalingGroupName: &group}
	found, err := autoscaling.NewFromConfig(m.config()).DescribeLifecycleHooks(t.Context(), request)
	if err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, h := range found.LifecycleHooks {
		got = append(got, fmt.Sprintf("%s %s %s %d", *h.LifecycleHookName, *h.LifecycleTransition, *h.DefaultResult, *h.HeartbeatTimeout))
	}
	want := []string{
		"rekindle-launch autoscaling:EC2_INSTANCE_LAUNCHING ABANDON 600",
		fmt.Sprint("rekindle-terminate autoscaling:EC2_INSTANCE_TERMINATING CONTINUE ", timeout),
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("the hooks of %s: got %q, want %q", group, got, want)
	}
}

func (m *moto) group(t *testing.T, name string) scaling.AutoScalingGroup {
	t.Helper()
	request := &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{name}}
	found, err := autoscaling.NewFromConfig(m.config()).DescribeAutoScalingGroups(t.Context(), request)
	if err != nil || len(found.AutoScalingGroups) != 1 {
		t.Fatalf("there is no group %s: %v", name, err)
	}
	return found.AutoScalingGroups[0]
}

func (m *moto) instanceIDs(t *testing.T) (ids []string) {
	t.Helper()
	for _, i := range m.instances(t) {
		ids = append(ids, *i.InstanceId)
	}
	return slices.Sorted(slices.Values(ids))
}

// checkNoTag checks that no instance, running or terminated, has a tag that run_moto.py sets.
func (m *moto) checkNoTag(t *testing.T, key string) {
	t.Helper()
	found, err := ec2.NewFromConfig(m.config()).DescribeInstances(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range found.Reservations {
		for _, i := range r.Instances {
			if value, has := tagsOf(i)[key]; has {
				t.Errorf("%s of %s has %s=%s", *i.InstanceId, tagsOf(i)["Name"], key, value)
			}
		}
	}
}
