//go:build kubernetes

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"rekindle/test/machine/kubernetes/cluster"
)

// addon is a row of the ecosystem's tier. Each gets a cluster of its own.
type addon struct {
	project string                 // among cluster.Options.Addons
	cluster func(*cluster.Options) // may be nil
	scenes  func(cluster.Options) []step
}

func fixed(steps []step) func(cluster.Options) []step {
	return func(cluster.Options) []step { return steps }
}

var ecosystem = map[string]addon{
	"ebs":            {project: "ebs", scenes: fixed(ebsScenes)},
	"karpenter":      {project: "karpenter", scenes: fixed(karpenterScenes)},
	"load-balancers": {project: "load-balancers", scenes: fixed(balancerScenes)},
	"cilium":         ciliumRow,
	"cilium-alone":   ciliumAloneRow, // in place of kube-proxy
	"vpc-cni":        vpcCNIRow,
}

func chosenAddons() []string {
	if *addons == "" {
		return slices.Sorted(maps.Keys(ecosystem))
	}
	return strings.Split(*addons, ",")
}

func withAddons(o *cluster.Options) {
	plain(o)
	for _, name := range chosenAddons() {
		o.Addons = append(o.Addons, cmp.Or(ecosystem[name].project, name)) // the cluster refuses an unknown name
	}
	slices.Sort(o.Addons)
	o.Addons = slices.Compact(o.Addons)
}

// TestEcosystem runs other projects' real programs as `rekindle init --with` or the manual sets them up, under the module's policies.
func TestEcosystem(t *testing.T) {
	for _, name := range chosenAddons() {
		t.Run(name, func(t *testing.T) {
			row, known := ecosystem[name]
			if !known {
				t.Fatalf("there is no such row: choose among %v", slices.Sorted(maps.Keys(ecosystem)))
			}
			o := options
			o.Addons, o.Assets = []string{row.project}, t.TempDir()+"/assets"
			if row.cluster != nil {
				row.cluster(&o)
			}
			if out, err := exec.CommandContext(t.Context(), "cp", "-al", options.Dir+"/assets", o.Assets).CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}

			steps := append(slices.Clone(row.scenes(o)), step{"AWS has refused nothing", time.Minute, nothingRefused})
			for i := range steps {
				steps[i].do = explained(steps[i].do)
			}
			life(t, o, steps)
		})
	}
}

// install follows docs/guides/ready.md on a running cluster, and waits for a workload in kube-system.
func install(addon, workload string) func(context.Context, *world) error {
	return func(ctx context.Context, w *world) error {
		if err := w.atDesk(ctx, "init", w.Assets, "--with", addon); err != nil {
			return err
		}
		if err := w.gatherAndPublish(ctx); err != nil {
			return err
		}
		if _, err := w.Rollout(ctx, "status", "--wait", "--addons"); err != nil {
			return err
		}
		_, err := w.Kubectl(ctx, "-n", "kube-system", "rollout", "status", workload)
		return err
	}
}

func (w *world) gatherAndPublish(ctx context.Context) error {
	for _, verb := range []string{"mirror", "check"} {
		if err := w.atDesk(ctx, verb, w.Assets); err != nil {
			return err
		}
	}
	return w.Publish(ctx)
}

// atDesk runs rekindle where the add-ons' projects can be reached.
func (w *world) atDesk(ctx context.Context, args ...string) error {
	command := exec.CommandContext(ctx, w.Binary, args...)
	command.Env = w.DeskEnv()
	out, err := command.CombinedOutput()
	w.Logf("$ rekindle %s\n%s", args[0], out)
	return err
}

// iopsProbe is how the EBS driver asks for the limit of IOPS. It lacks the cluster's tag, so AWS' own policy for one cluster denies it too.
// The driver then takes its built-in limits.
const iopsProbe = "ebs-csi-driver: ec2:CreateVolume on arn:aws-cn:ec2:cn-north-1:123456789012:volume/*, in a dry run"

// nothingRefused fails if a policy lacks a permission, or the fake lacks an operation.
func nothingRefused(_ context.Context, w *world) error {
	refused := slices.DeleteFunc(w.Cloud.Denials(), func(denial string) bool { return strings.HasSuffix(denial, iopsProbe) })
	for _, r := range w.Cloud.Requests() {
		if r.Code == "InvalidAction" || r.Code == "InvalidParameterValue" {
			refused = append(refused, r.Service+":"+r.Action+": "+r.Code)
		}
	}

	if slices.Sort(refused); len(refused) > 0 {
		return errors.New(strings.Join(slices.Compact(refused), "\n"))
	}
	return nil
}

// explained adds to a step's failure what an operator would look at, and saves the add-ons' logs.
func explained(do func(context.Context, *world) error) func(context.Context, *world) error {
	return func(ctx context.Context, w *world) error {
		err := do(ctx, w)
		if err == nil {
			return nil
		}

		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
		objects, _ := w.Kubectl(ctx, "get", "nodes,pods", "-A", "-o", "wide") // there may be no API server
		events, _ := w.Kubectl(ctx, "get", "events", "-A", "--field-selector=type=Warning")
		logs, _ := w.Kubectl(ctx, "-n", "kube-system", "logs", "-l", "app.kubernetes.io/name", "--all-containers", "--prefix", "--tail=2000")
		saved := errors.Join(os.MkdirAll(given.Out, 0o755), os.WriteFile(given.Out+"/addons.log", []byte(logs), 0o644))
		return errors.Join(fmt.Errorf("%w\n%s\n%s", err, objects, events), nothingRefused(ctx, w), saved)
	}
}

func (w *world) applyText(ctx context.Context, text string) error {
	_, err := w.KubectlInput(ctx, text, "apply", "-f", "-")
	return err
}

// until waits for kubectl to print something that is wanted, and returns it.
func (w *world) until(ctx context.Context, wanted func(string) bool, args ...string) (said string, err error) {
	err = w.Await(ctx, "kubectl "+strings.Join(args, " "), func(ctx context.Context) (err error) {
		if said, err = w.Kubectl(ctx, args...); err == nil && !wanted(said) {
			err = fmt.Errorf("it prints %q", said)
		}
		return err
	})
	return said, err
}

func anything(said string) bool { return said != "" }

// figure prints a benchmark's line.
func figure(name string, since time.Time) {
	fmt.Printf("ecosystem/%s %.1f s\n", name, time.Since(since).Seconds())
}
