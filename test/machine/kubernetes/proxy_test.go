//go:build kubernetes

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/registry"

	"rekindle/test/fake/cloud"
	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/nspawn"
	"rekindle/test/machine/region"
)

const proxyPassword = "correct-horse"

// TestProxy follows docs/guides/proxy.md. The nodes resolve no name outside the cluster, and the network drops their packets to AWS. The
// image does not trust the CA of what lies behind the proxy, as with a firewall that inspects TLS.
func TestProxy(t *testing.T) {
	o := options
	o.Config = "discovery: {mode: gossip}\n" // Route 53 has no name here
	o.Machine = func(m *nspawn.Options) error {
		delete(m.Files, region.Trusted)
		return nil
	}

	var key *cloud.Key
	life(t, o, []step{
		{"only the proxy leads out", time.Minute, func(ctx context.Context, w *world) error {
			key = w.newKey()
			return errors.Join(w.serveOutside(ctx, t), w.startProxy(t), w.Change(ctx, encryptWith(o, key), ""))
		}},
		{"three nodes are Ready", bootLimit, launch(1, 2)},
		{"a Deployment of six serves", 2 * time.Minute, deploy},
		{"pods find Services by name", time.Minute, names},
		{"logs and exec", time.Minute, talk},
		{"the metrics server knows all nodes", 2 * time.Minute, top},
		{"containerd pulls from outside", time.Minute, pullsFromOutside},
		{"the API server calls a webhook outside", time.Minute, callsOutside},
		{"the KMS plugin encrypts", time.Minute, func(ctx context.Context, w *world) error {
			_, err := w.Kubectl(ctx, "create", "secret", "generic", "password", "--from-literal=of=alice")
			return errors.Join(err, w.under(ctx, key))
		}},
		{"the doctor tries the proxy", time.Minute, triesProxy},
		{"the only master is terminated with its disk", 4 * time.Minute, killMaster},
		{"the cluster is HEALTHY", 3 * time.Minute, func(ctx context.Context, w *world) error {
			return w.Await(ctx, "the status", func(ctx context.Context) error {
				said, err := w.Command(ctx, "status", w.Store())
				if err == nil {
					w.Log(said)
				}
				return err
			})
		}},
		{"each request has taken its own way", time.Minute, tookItsWay},
	})
}

const tinyproxyConfig = `Listen %s
Port 3128
MaxClients 500
Timeout 600
ConnectPort 443
BasicAuth nodes %s
LogLevel Connect
LogFile "%s"
`

func proxyURL() string {
	return fmt.Sprintf("http://nodes:%s@%s:3128", proxyPassword, region.SpareAddress)
}

func (w *world) proxyLog() string { return filepath.Join(w.Dir, "tinyproxy.log") }

// startProxy runs tinyproxy, which alone knows AWS's names, until t ends. It closes all other ways, and names the proxy in user-data.
func (w *world) startProxy(t *testing.T) error {
	hosts := ""
	for name, address := range w.Names() {
		hosts += fmt.Sprintln(address, name)
	}
	settings := fmt.Sprintf(tinyproxyConfig, region.SpareAddress, proxyPassword, w.proxyLog())
	if err := errors.Join(os.WriteFile(filepath.Join(w.Dir, "hosts"), []byte(hosts), 0o644),
		os.WriteFile(filepath.Join(w.Dir, "tinyproxy.conf"), []byte(settings), 0o644)); err != nil {
		return err
	}

	proxy := exec.CommandContext(t.Context(), "unshare", "--mount", "sh", "-c", "mount --bind hosts /etc/hosts && exec tinyproxy -d -c tinyproxy.conf")
	proxy.Dir, proxy.Stderr = w.Dir, os.Stderr
	if err := proxy.Start(); err != nil {
		return err
	}
	t.Cleanup(func() { _ = proxy.Wait() }) // it was killed
	w.Net.OnlyPort(3128)

	endpoints := map[string]string{}
	for _, service := range []string{"ec2", "autoscaling", "sts", "ssm", "kms", "s3"} {
		endpoints[service] = "https://" + service + "." + w.Domain()
	}
	text, err := json.Marshal(map[string]any{"endpoints": endpoints, "pathStyle": false})
	w.UserData = fmt.Sprintf("aws: %s\nproxy: {url: '%s', ca: %q}\n", text, proxyURL(), w.Authority())
	return err
}

// serveOutside serves a registry with one image, and a webhook that denies everything, until t ends.
func (w *world) serveOutside(ctx context.Context, t *testing.T) error {
	l, err := net.Listen("tcp", region.RegistryBackend.String())
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.Handle("/v2/", registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	mux.HandleFunc("/deny", func(answer http.ResponseWriter, r *http.Request) {
		var review struct{ Request struct{ UID string } }
		_ = json.NewDecoder(r.Body).Decode(&review) // the API server refuses an answer without the UID
		fmt.Fprintf(answer, `{"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview",
			"response": {"uid": %q, "allowed": false, "status": {"message": "said from outside"}}}`, review.Request.UID)
	})
	server := &http.Server{Handler: mux, ReadHeaderTimeout: time.Minute}
	go server.Serve(l) //nolint:errcheck // it ends with Close
	t.Cleanup(func() { _ = server.Close() })
	return cluster.Push(ctx, options.BusyboxArchive(), region.RegistryBackend.String())
}

func pullsFromOutside(ctx context.Context, w *world) error {
	if _, err := w.Kubectl(ctx, "run", "pulled", "--image="+w.Registry()+"/busybox:1", "--image-pull-policy=Always", "--", "sleep", "9999"); err != nil {
		return err
	}
	_, err := w.Kubectl(ctx, "wait", "pod/pulled", "--for=condition=Ready", "--timeout=50s")
	return err
}

const outsideWebhook = `apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: outside}
webhooks:
- name: outside.example.com
  clientConfig: {url: "https://%s/deny"}
  rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [resourcequotas]}]
  admissionReviewVersions: [v1]
  sideEffects: None
`

func callsOutside(ctx context.Context, w *world) error {
	if _, err := w.KubectlInput(ctx, fmt.Sprintf(outsideWebhook, w.Registry()), "apply", "-f", "-"); err != nil {
		return err
	}
	return w.Await(ctx, "the webhook's answer", func(ctx context.Context) error {
		_, err := w.Kubectl(ctx, "create", "quota", "denied", "--dry-run=server")
		if err == nil || !strings.Contains(err.Error(), "said from outside") {
			return errors.Join(err, errors.New("the webhook has not denied it"))
		}
		return nil
	})
}

func triesProxy(ctx context.Context, w *world) error {
	for _, m := range w.Machines() {
		said, err := m.Run(ctx, "sh", "-c", "rekindle doctor; rekindle health; true") // the machines' disk may be small
		w.Logf("%s %s\n%s", m.Group, m.ID, said)
		for _, check := range []string{"proxy", "endpoints", "permissions", "clock"} {
			if !regexp.MustCompile(`(?m)^` + check + ` +ok `).MatchString(said) {
				return errors.Join(err, fmt.Errorf("%s: the check %s is not ok", m.ID, check))
			}
		}
	}
	return nil
}

// tookItsWay checks that the proxy has seen only AWS's names, that no node has tried another way there, and that no log has the password.
func tookItsWay(ctx context.Context, w *world) error {
	data, err := os.ReadFile(w.proxyLog())
	errs, asked := []error{err}, map[string]int{}
	for _, request := range regexp.MustCompile(`Request \(file descriptor \d+\): \S+ (\S+)`).FindAllStringSubmatch(string(data), -1) {
		asked[strings.TrimSuffix(request[1], ":443")]++
	}
	w.Logf("the proxy was asked for %v", asked)
	for _, host := range slices.Sorted(maps.Keys(asked)) {
		if !w.Names()[host].IsValid() {
			errs = append(errs, fmt.Errorf("the proxy was asked for %s", host))
		}
	}
	if len(asked) == 0 {
		errs = append(errs, errors.New("the proxy's log has no request"))
	}
	if refused := strings.Join(w.Net.Refused(), "; "); regexp.MustCompile(`tcp \S+:443\b`).MatchString(refused) {
		errs = append(errs, fmt.Errorf("a node has tried the direct way: %s", refused))
	}

	const accounts = `rekindle support --to /run/bundle.tgz && tar -xzOf /run/bundle.tgz && journalctl --no-pager -u 'rekindle*' && cat /run/rekindle/status.json`
	for _, m := range w.Machines() {
		said, err := m.Run(ctx, "sh", "-c", accounts)
		if errs = append(errs, err); strings.Contains(said, proxyPassword) {
			errs = append(errs, fmt.Errorf("%s tells the proxy's password", m.ID))
		}
	}

	_, err = w.firstMinion().Run(ctx, "curl", "-ksS", "-m", "2", "https://"+region.S3Address.String())
	if err == nil {
		errs = append(errs, errors.New("a node reaches S3 without the proxy"))
	}
	return errors.Join(errs...)
}
