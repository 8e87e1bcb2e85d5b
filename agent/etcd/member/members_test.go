package member

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/aws/awstest"
	"rekindle/agent/node"
	"rekindle/agent/store"
)

// A throttled or unresponsive EC2 delays a master's decision to join by at most ec2Timeout.
func TestDecisionWithoutEC2(t *testing.T) {
	for name, made := range map[string]func() *awstest.Answer{
		"throttled": func() *awstest.Answer { return awstest.Refusal(503, "RequestLimitExceeded") },
		"silent":    func() *awstest.Answer { return &awstest.Answer{Silent: true} },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				in := &node.Inputs{Records: store.NewDir(t.TempDir()), Clients: awstest.Clients(t, made())}
				in.Facts.Instance.ID = "i-1"
				k := (&Members{Base: node.New(t.TempDir(), "", nil, slog.New(slog.DiscardHandler), false)}).Reconciler(in)
				began := time.Now()
				if word, err := k.Query.Instances(t.Context(), []string{"i-2"}); err == nil {
					t.Errorf("%+v, want an error", word)
				}
				if took := time.Since(began); took > ec2Timeout {
					t.Errorf("a decision waited for %s", took)
				}
			})
		})
	}
}
