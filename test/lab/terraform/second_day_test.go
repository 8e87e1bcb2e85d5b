//go:build terraform

package terraform

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"rekindle/agent/config"
	"rekindle/test/lab/labtest"
)

const secondDay = `
masters              = { count = 3 }
pools                = { general = { min_size = 2, max_size = 9 } }
audit_logs           = true
encrypt_audit_logs   = true
access_log_days      = 90
cloudwatch_log_days  = 30
sleep_schedule       = { sleep_hour = 20, wake_hour = 6 }
`

// TestSecondDay applies the settings for auditors, logs and sleep.
func TestSecondDay(t *testing.T) {
	t.Parallel()
	m := startMoto(t, "us-gov-west-1")
	w := newWorkspace(t, m, "tofu", "small")
	want := func(prefix string, attributes []string, want ...string) {
		t.Helper()
		var got []string
		for _, r := range w.resources(t, prefix) {
			var values []any
			for _, name := range attributes {
				values = append(values, r.Attributes[name])
			}
			got = append(got, fmt.Sprint(values))
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s differs (-want +got):\n%s", prefix, diff)
		}
	}
	sizes := []string{"min_size", "max_size"}

	labtest.Step(&t, "all are applied, and a second plan is empty", func(t *testing.T) {
		w.override(t, secondDay+"audit_log_lock_days = 365")
		w.apply(t, map[string]any{"name": "demo", "ami_id": m.register(t, "first")})
		w.must(t, "plan", "-detailed-exitcode")

		settings, problems := config.Check("user-data", []byte(w.outputs(t).UserData["master"]))
		if problems != nil || settings.Audit != (config.Audit{Upload: true, KMSKey: settings.PKI.KMSKey, LockDays: 365}) {
			t.Errorf("the masters get %+v: %v", settings, problems)
		}
		schedule := append([]string{"recurrence"}, sizes...)
		want("aws_autoscaling_schedule.sleep", schedule, "[0 20 * * * 0 0]", "[30 20 * * * 0 4]")
		want("aws_autoscaling_schedule.wake", schedule, "[5 6 * * MON-FRI 2 9]", "[0 6 * * MON-FRI 3 4]")
		want("aws_iam_policy.people", []string{"name"}, "[demo-auditor]", "[demo-publisher]", "[demo-viewer]")
		want("aws_s3_bucket_object_lock_configuration.store", []string{"object_lock_enabled", "rule"}, "[Enabled []]")
	})

	labtest.Step(&t, "the pools sleep first, and old masters keep their longer lock", func(t *testing.T) {
		w.override(t, secondDay+"audit_log_lock_days = 30\nsleep = \"pools\"")
		w.apply(t, nil)
		want("aws_autoscaling_group.pool", sizes, "[0 0]")
		want("aws_autoscaling_group.master", sizes, "[3 4]")
		want("aws_autoscaling_schedule.wake", nil)
		if got := fmt.Sprint(w.resources(t, "aws_iam_role_policy.node")); !strings.Contains(got, `retention-days":"366"`) {
			t.Errorf("the masters may not lock for a year: %s", got)
		}
	})

	labtest.Step(&t, "all sleep, and wake", func(t *testing.T) {
		w.override(t, secondDay+`sleep = "all"`)
		w.apply(t, nil)
		want("aws_autoscaling_group.master", append(sizes, "desired_capacity"), "[0 4 0]")

		w.override(t, secondDay)
		w.apply(t, nil)
		want("aws_autoscaling_group.master", append(sizes, "desired_capacity"), "[3 4 3]")
		want("aws_autoscaling_group.pool", sizes, "[2 9]")
	})
}
