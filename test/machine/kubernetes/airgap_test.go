//go:build kubernetes

package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"aead.dev/minisign"

	"rekindle/test/fake/s3"
	"rekindle/test/fake/vpc"
	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/region"
)

const shopTemplate = `apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: shop, image: "example.com/shop:{{ .Values.tag }}", command: [sleep, "9999"]}]
`

// TestAirGap follows docs/guides/air-gap.md, registry.md, audit.md and fips.md.
func TestAirGap(t *testing.T) {
	public, secret, err := minisign.GenerateKey(rand.Reader)
	text, errText := secret.MarshalText()
	if err := errors.Join(err, errText, os.WriteFile(filepath.Join(options.Dir, "minisign.key"), text, 0o600)); err != nil {
		t.Fatal(err)
	}

	o := options
	o.Unpublished, o.Kubernetes = true, ", admissionPlugins: [AlwaysPullImages]"
	o.Config = fmt.Sprintf("images: {onDemand: true}\naudit: {upload: true}\nassets: {publicKey: %s}\n", public)
	life(t, o, []step{
		{"the first bundle is published", 3 * time.Minute, firstBundle},
		{"two nodes are Ready", bootLimit, launch(1, 1)},
		{"the chart runs", 3 * time.Minute, shopRuns("1")},
		{"pods do not reach the registry", time.Minute, registryIsClosed},
		{"a second bundle is small", time.Minute, secondBundle},
		{"the chart is upgraded", 3 * time.Minute, shopRuns("2")},
		{"it is undone without the key", 3 * time.Minute, func(ctx context.Context, w *world) error {
			return errors.Join(w.publishInside(ctx, "2.bundle", "--undo"), shopRuns("1")(ctx, w))
		}},
		{"one pull survives a killed agent and a cut link", 3 * time.Minute, pullSurvives},
		{"the history says who has deleted something", time.Minute, whoDeleted},
		{"FIPS mode is turned on", 8 * time.Minute, turnOnFIPS},
	})
}

// writeShop puts a version of the chart and its image into the directory.
func (w *world) writeShop(ctx context.Context, tag string) error {
	dir := filepath.Join(w.Assets, "addons/shop")
	_, err := options.Offline(ctx, "images", "add", w.Assets, options.BusyboxArchive(), "--name", "example.com/shop:"+tag)
	return errors.Join(err, os.RemoveAll(dir), os.CopyFS(dir, fstest.MapFS{
		"Chart.yaml":          {Data: []byte("{apiVersion: v2, name: shop, version: 1.0.0}")},
		"values.yaml":         {Data: []byte("tag: " + tag)},
		"templates/shop.yaml": {Data: []byte(shopTemplate)},
	}))
}

// carryIn makes the bundle with this number, and publishes it.
func (w *world) carryIn(ctx context.Context, number int) error {
	file := fmt.Sprint(number, ".bundle")
	args := []string{"bundle", w.Assets, "--sign", "minisign.key", "-o", file}
	if number > 1 {
		args = append(args, "--since", fmt.Sprint(number-1, ".bundle"))
	}
	said, err := options.Offline(ctx, args...)
	if err != nil {
		return err
	}
	w.Log(said)
	return w.publishInside(ctx, file)
}

// publishInside publishes a bundle without helm.
func (w *world) publishInside(ctx context.Context, file string, flags ...string) error {
	defer w.Setenv("PATH", os.Getenv("PATH"))
	w.Setenv("PATH", "")
	said, err := w.Command(ctx, append([]string{"publish", filepath.Join(options.Dir, file), w.Store()}, flags...)...)
	w.Log(said)
	return err
}

func firstBundle(ctx context.Context, w *world) error {
	archives, _ := filepath.Glob(filepath.Join(w.Assets, "images/linux/*/*.tar")) // all add-ons now pull
	ofMinions, _ := filepath.Glob(filepath.Join(w.Assets, "images/linux/*/minion/*.tar"))
	_, err := options.Offline(ctx, slices.Concat([]string{"images", "add", w.Assets}, archives, ofMinions)...)
	return errors.Join(err, w.writeShop(ctx, "1"), w.Publish(ctx, "--dry-run"), w.carryIn(ctx, 1))
}

func secondBundle(ctx context.Context, w *world) error {
	if err := errors.Join(w.writeShop(ctx, "2"), w.carryIn(ctx, 2)); err != nil {
		return err
	}
	info, err := os.Stat(filepath.Join(options.Dir, "2.bundle"))
	if err == nil && info.Size() > 1<<20 {
		return fmt.Errorf("it has %d bytes, want less than 1 MiB", info.Size())
	}
	return err
}

func shopRuns(tag string) func(context.Context, *world) error {
	return func(ctx context.Context, w *world) error {
		return w.Await(ctx, "the shop", func(ctx context.Context) error {
			got, err := w.Kubectl(ctx, "get", "pods", "-l", "app=shop", "-o",
				"jsonpath={.items[*].spec.containers[0]['image', 'imagePullPolicy']} {.items[*].status.phase}")
			if want := "example.com/shop:" + tag + " Always Running"; err == nil && got != want {
				return fmt.Errorf("got %q, want %q", got, want)
			}
			return err
		})
	}
}

func (w *world) firstMinion() *region.Machine {
	all := w.Machines()
	return all[slices.IndexFunc(all, func(m *region.Machine) bool { return m.Group == "minion" })]
}

func registryIsClosed(ctx context.Context, w *world) error {
	for _, host := range []string{"127.0.0.1", w.firstMinion().PrivateIP.String()} {
		said, err := w.Kubectl(ctx, "exec", "deploy/shop", "--", "wget", "-O-", "http://"+host+":3991/v2/")
		if !strings.Contains(fmt.Sprint(said, err), "refused") {
			return fmt.Errorf("%s: got %q, want a refused connection: %w", host, said, err)
		}
	}
	return nil
}

func pullSurvives(ctx context.Context, w *world) error {
	const image = "example.com/large:1"
	if err := errors.Join(options.AddImage(ctx, image, 300<<20), w.carryIn(ctx, 3)); err != nil {
		return err
	}
	objects := "/" + strings.TrimPrefix(w.Store(), "s3://") + "/objects/*"
	defer w.S3.Faults().Add(s3.Fault{Path: objects, Do: s3.Latency(3 * time.Second)}).Remove() // so it takes 27 s at least

	minion, pulled := w.firstMinion(), make(chan error, 1)
	go func() {
		_, err := minion.Run(ctx, cluster.Pull(image)...)
		pulled <- err
	}()
	lasts := func(d time.Duration) error {
		select {
		case err := <-pulled:
			return errors.Join(err, errors.New("the pull has ended too early"))
		case <-time.After(d):
			return nil
		}
	}

	if err := lasts(12 * time.Second); err != nil {
		return err
	}
	_, err := minion.Run(ctx, "systemctl", "kill", "--signal=KILL", "rekindle.service")
	if err = errors.Join(err, lasts(12*time.Second)); err != nil {
		return err
	}
	w.Net.Between([]netip.Addr{minion.PrivateIP}, []netip.Addr{region.S3Address}, vpc.Link{Cut: true})
	if err := lasts(40 * time.Second); err != nil {
		return err
	}
	w.Net.Mend()
	return <-pulled
}

func whoDeleted(ctx context.Context, w *world) error {
	for _, words := range []string{"create ns old", "create cm prices -n old", "delete ns old --as alice --as-group system:masters"} {
		if _, err := w.Kubectl(ctx, strings.Fields(words)...); err != nil {
			return err
		}
	}

	var errs []error
	for words, want := range map[string]string{
		"history -n old --deleted":         `(?s)configmaps/prices -n old, by \S+namespace-controller.*namespaces/old, by \S+ as alice`,
		"audit --user alice --verb delete": `delete +200 +namespaces/old `,
	} {
		errs = append(errs, w.Await(ctx, words, func(ctx context.Context) error {
			said, err := w.Command(ctx, append(strings.Fields(words), "--store", w.Store())...)
			if !regexp.MustCompile(want).MatchString(said) {
				return errors.Join(err, fmt.Errorf("got %s, want %s", said, want))
			}
			w.Log(said)
			return err
		}))
	}
	return errors.Join(errs...)
}

func turnOnFIPS(ctx context.Context, w *world) error {
	if err := w.offerChaCha(ctx); err != nil {
		return err
	}
	file := filepath.Join(w.Assets, "cluster.yaml")
	data, err := os.ReadFile(file)
	if err := errors.Join(err, os.WriteFile(file, append(data, "fips: true\n"...), 0o644), w.carryIn(ctx, 4)); err != nil {
		return err
	}
	if _, err := w.Rollout(ctx, "status", "--wait"); err != nil {
		return err
	}

	if err := w.offerChaCha(ctx); err == nil || !strings.Contains(err.Error(), "handshake failure") {
		return errors.Join(err, errors.New("the API server does not refuse ChaCha20"))
	}
	const lacking = `for p in /proc/[0-9]*; do
case $(cat $p/comm 2>/dev/null) in kubelet|containerd|etcd|kube-*) grep -qz GODEBUG=fips140=on $p/environ || cat $p/comm;; esac; done`
	for _, m := range w.Machines() {
		if said, err := m.Run(ctx, "sh", "-c", lacking); err != nil || said != "" {
			return errors.Join(err, fmt.Errorf("%s: not in FIPS mode: %s", m.ID, said))
		}
	}
	return shopRuns("2")(ctx, w)
}

// offerChaCha shakes hands with the API server, with only a cipher that FIPS 140-3 does not approve.
func (w *world) offerChaCha(ctx context.Context) error {
	dialer := tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12,
		CipherSuites: []uint16{tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256}}}
	conn, err := dialer.DialContext(ctx, "tcp", w.Front())
	if err != nil {
		return err
	}
	return conn.Close()
}
