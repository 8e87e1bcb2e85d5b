package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

const arm64 = "arm64"

// Arm64 returns the options of the same cluster's minions on that architecture. Its masters stay native.
func (o Options) Arm64() Options {
	o.foreign = arm64
	return o
}

// Agent returns the path of the nodes' agent.
func (o Options) Agent() string {
	if o.foreign == "" {
		return o.Binary
	}
	return filepath.Join(o.Dir, "rekindle-"+o.foreign)
}

// lacks reports whether a program is left out, because no master has this architecture.
func (o Options) lacks(program string) bool {
	ofMasters := []string{"etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubectl"}
	return o.foreign != "" && slices.Contains(ofMasters, program)
}

// PublishArm64 builds the agent for Options.Arm64, and adds those minions' programs and images to the store. tree is a Debian for arm64,
// with the packages of a node, busybox-static and libseccomp-dev.
func PublishArm64(ctx context.Context, o Options, tree string) error {
	o, trees := o.Arm64(), []string{tree}
	native, err := o.build(ctx)
	if err != nil {
		return err
	}
	p, err := native.BuildArm64(ctx, o.Module, tree)
	if err != nil {
		return err
	}

	build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-ldflags", "-s -w", "-o", o.Agent(), "./cmd/rekindle")
	build.Dir, build.Env = filepath.Dir(o.Module), append(os.Environ(), "CGO_ENABLED=0", "GOARCH="+arm64)
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("go build: %w\n%s", err, out)
	}

	if err := errors.Join(ecrProvider(ctx, o, p), fill(ctx, o, p, trees)); err != nil {
		return err
	}
	if err := errors.Join(busyboxImage(ctx, o, trees), networkPolicies(ctx, o, trees)); err != nil {
		return err
	}
	return o.publish(ctx)
}
