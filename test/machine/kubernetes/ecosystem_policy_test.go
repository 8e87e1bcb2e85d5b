//go:build kubernetes

package main

import (
	"context"
	"errors"
	"strings"
	"time"
)

var policySteps = []step{
	{"a policy keeps a client out", 2 * time.Minute, func(ctx context.Context, w *world) error {
		return errors.Join(w.applyText(ctx, onlyFriends), w.clientGets(ctx, "000"))
	}},
	{"and lets it in with a label", 2 * time.Minute, func(ctx context.Context, w *world) error {
		_, err := w.Kubectl(ctx, "label", "pods", "-l", "app=client", "friend=yes")
		return errors.Join(err, w.clientGets(ctx, "200"))
	}},
}

const onlyFriends = `apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: only-friends}
spec:
  podSelector: {matchLabels: {app: web}}
  ingress: [{from: [{podSelector: {matchLabels: {friend: "yes"}}}]}]
`

// clientGets waits until six requests in a row have a status. curl says 000 if it gets no answer.
func (w *world) clientGets(ctx context.Context, status string) error {
	const requests = `for i in 1 2 3 4 5 6; do curl -s -m 1 -o /dev/null -w '%{http_code}' http://web/; done; true`
	_, err := w.until(ctx, func(said string) bool { return said == strings.Repeat(status, 6) }, "exec", "deployment/client", "--", "sh", "-c", requests)
	return err
}
