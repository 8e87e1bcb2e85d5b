//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"rekindle/test/machine/region"
)

const newIssuer = "https://oidc.example.com/prod"

// asker is a pod that asks the API server five times a second with the token of its start, and logs
// each status. It logs 000 while the only API server restarts.
const asker = `apiVersion: v1
kind: Pod
metadata: {name: %s}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: asker
    image: %s
    command: [sh, -c]
    args:
    - |
      cd /var/run/secrets/kubernetes.io/serviceaccount
      token=$(cat token)
      while sleep 0.2; do
        curl -s -m 2 -o /dev/null -w '%%{http_code}\n' --cacert ca.crt \
          -H "Authorization: Bearer $token" https://$KUBERNETES_SERVICE_HOST/api
      done
`

// TestNewIssuer replaces the issuer of tokens in one publication, with one master.
func TestNewIssuer(t *testing.T) {
	life(t, options, []step{
		{"two nodes are Ready", bootLimit, launch(1, 1)},
		{"a pod uses its token", 2 * time.Minute, func(ctx context.Context, w *world) error {
			return w.startAsker(ctx, "before")
		}},
		{"a new issuer signs", 8 * time.Minute, changeIssuer},
		{"a new pod uses its token", 2 * time.Minute, func(ctx context.Context, w *world) error {
			return w.startAsker(ctx, "after")
		}},
		{"a Deployment of six serves", 2 * time.Minute, deploy},
		{"pods find its new Service by name", 2 * time.Minute, names},
		{"no token was refused", time.Minute, noTokenRefused},
		{"the cluster is HEALTHY", 2 * time.Minute, func(ctx context.Context, w *world) error {
			return w.Await(ctx, "HEALTHY", func(ctx context.Context) error {
				said, err := w.Command(ctx, "status", region.Store)
				if err == nil && !strings.HasPrefix(said, "HEALTHY") {
					err = errors.New(said)
				}
				return err
			})
		}},
	})
}

func (w *world) startAsker(ctx context.Context, name string) error {
	return w.Await(ctx, "an answer to the pod "+name, func(ctx context.Context) error {
		pod := fmt.Sprintf(asker, name, w.Agnhost())
		if _, err := w.KubectlInput(ctx, pod, "apply", "-f", "-"); err != nil {
			return err
		}
		return w.isAnswered(ctx, name)
	})
}

// isAnswered checks an asker's last request.
func (w *world) isAnswered(ctx context.Context, name string) error {
	last, err := w.Kubectl(ctx, "logs", name, "--tail=1")
	if err == nil && strings.TrimSpace(last) != "200" {
		err = fmt.Errorf("the pod %s got %q, want 200", name, last)
	}
	return err
}

func changeIssuer(ctx context.Context, w *world) error {
	if _, err := w.Rollout(ctx, "status", "--wait"); err != nil {
		return err
	}
	o := options
	o.Kubernetes += ", serviceAccountIssuers: ['" + newIssuer + "']"
	if err := w.Change(ctx, o, ""); err != nil {
		return err
	}

	return w.Await(ctx, "the new issuer", func(ctx context.Context) error {
		said, err := w.Kubectl(ctx, "get", "--raw", "/.well-known/openid-configuration")
		if err == nil && !strings.Contains(said, `"issuer":"`+newIssuer+`"`) {
			err = errors.New(said)
		}
		return err
	})
}

// noTokenRefused reads what the old pod and CoreDNS have logged, and the API servers' own logs.
func noTokenRefused(ctx context.Context, w *world) error {
	answers, errAnswers := w.Kubectl(ctx, "logs", "before")
	dns, errDNS := w.Kubectl(ctx, "logs", "--namespace=kube-system", "--selector=k8s-app=kube-dns", "--tail=-1")
	servers, errServers := apiServerLogs(w.of("master")[0])
	if err := errors.Join(errAnswers, errDNS, errServers, w.isAnswered(ctx, "before")); err != nil {
		return err
	}

	ofPod, ofDNS := strings.Count(answers, "401"), strings.Count(dns, "Unauthorized")
	ofAll := strings.Count(servers, "invalid bearer token")
	w.Logf("measured: the pod got %d answers, %d refusals, and no connection %d times",
		strings.Count(answers, "200"), ofPod, strings.Count(answers, "000"))
	if ofPod+ofDNS+ofAll > 0 {
		return fmt.Errorf("got %d refusals in the pod, %d in CoreDNS and %d in the API server, want none",
			ofPod, ofDNS, ofAll)
	}
	return nil
}

func apiServerLogs(master *region.Machine) (string, error) {
	pattern := filepath.Join(master.Path("/var/log/pods"), "kube-system_kube-apiserver-*/*/*.log")
	files, _ := filepath.Glob(pattern) // the pattern is valid
	if len(files) == 0 {
		return "", fmt.Errorf("got no log at %s", pattern)
	}

	var all strings.Builder
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return "", err
		}
		all.Write(text)
	}
	return all.String(), nil
}
