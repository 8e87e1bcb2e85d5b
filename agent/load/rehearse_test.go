package load

import (
	"net/http"
	"testing"
	"testing/synctest"

	"rekindle/agent/aws/awstest"
	"rekindle/agent/config"
)

// A machine reboots without its published files only if they may be what keeps it from the store.
func TestAStoreThatFailsStillResponds(t *testing.T) {
	for name, c := range map[string]struct {
		answer   *awstest.Answer
		responds bool
	}{
		"overloaded": {awstest.Refusal(http.StatusServiceUnavailable, "SlowDown"), true},
		"denied":     {awstest.Refusal(http.StatusForbidden, "AccessDenied"), true},
		"silent":     {&awstest.Answer{Silent: true}, false},
	} {
		o := origin{clients: awstest.Clients(t, c.answer)}
		o.config = &config.Config{Store: "s3://bucket/prod"}
		synctest.Test(t, func(t *testing.T) {
			if got := o.responds(t.Context()); got != c.responds {
				t.Errorf("%s: got that it responds: %t, want %t", name, got, c.responds)
			}
		})
	}
}
