//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"rekindle/agent/config"
	"rekindle/test/machine/kubernetes/cluster"
)

// Additions to Options.Kubernetes.
const (
	alphaFeature = ", featureGates: {APIServingWithRoutine: true}"
	betaAPI      = ", apiServer: {extraArgs: {runtime-config: coordination.k8s.io/v1beta1=true}}"
)

// obstacles takes the new version. Only betaAPI serves the second kind.
const obstacles = `apiVersion: v1
kind: Node
metadata: {name: stray}
status: {nodeInfo: {kubeletVersion: v%[1]s}}
---
apiVersion: coordination.k8s.io/v1beta1
kind: LeaseCandidate
metadata: {name: hopeful, namespace: default}
spec: {leaseName: lease, binaryVersion: %[1]s, emulationVersion: %[1]s, strategy: OldestEmulationVersion}
`

// refusedUndo undoes all since the first publication. The command or the roll-out's status must give all of these reasons.
func refusedUndo(ctx context.Context, w *world, reasons ...string) error {
	said, refused := w.Rollout(ctx, "undo", "1")
	defer func() { w.Log(said) }()

	return w.Await(ctx, "the refusal", func(ctx context.Context) error {
		if refused == nil {
			said, _ = w.Rollout(ctx, "status") // it exits with 3
		}
		for _, reason := range reasons {
			if !strings.Contains(fmt.Sprint(said, refused), reason) {
				return fmt.Errorf("got %s (%w), want %q", said, refused, reason)
			}
		}
		return nil
	})
}

// dropAlphaFeature follows the refusal's remedy. That publication brings betaAPI for a later step.
func (j *journey) dropAlphaFeature(ctx context.Context, w *world) error {
	if err := refusedUndo(ctx, w, "the alpha feature gate APIServingWithRoutine is on"); err != nil {
		return err
	}
	if err := j.publish(ctx, w, j.new, ", nodeVersion: "+j.old+betaAPI); err != nil {
		return err
	}
	return j.await(ctx, w, j.new, j.old)
}

func (j *journey) failToGoBack(ctx context.Context, w *world) error {
	if err := j.publish(ctx, w, j.old, "", "--force"); err == nil || !strings.Contains(err.Error(), "give --downgrade") {
		return errors.Join(err, errors.New("an old checkout was not refused"))
	}
	if err := j.publish(ctx, w, j.old, cluster.WrongAPIFlag, "--force", "--downgrade"); err != nil {
		return err
	}
	if said, err := w.Rollout(ctx, "status", "--wait"); err == nil || !strings.Contains(said, "refused") {
		return errors.Join(err, errors.New("the publication was not refused"))
	}
	return w.Await(ctx, "the new version", func(ctx context.Context) error {
		served, err := w.Kubectl(ctx, "get", "--raw", "/version")
		if err != nil || !strings.Contains(served, j.new) {
			return errors.Join(err, errors.New(served))
		}
		return nil
	})
}

// clearObstacles shows that the roll-out goes on by itself once they are gone.
func (j *journey) clearObstacles(ctx context.Context, w *world) error {
	objects := fmt.Sprintf(obstacles, j.new)
	if _, err := w.KubectlInput(ctx, objects, "create", "-f", "-"); err != nil {
		return err
	}
	if err := refusedUndo(ctx, w, "the kubelet is newer on stray", "does not serve LeaseCandidate", "delete default/hopeful"); err != nil {
		return err
	}

	if _, err := w.KubectlInput(ctx, objects, "delete", "-f", "-"); err != nil {
		return err
	}
	err := j.awaitFirstTurn(ctx, w)
	return errors.Join(err, j.await(ctx, w, j.old, j.old))
}

// finishForGood lets the API server store what only the new version can read.
func (j *journey) finishForGood(ctx context.Context, w *world) error {
	minor := fmt.Sprint("1.", config.MinorOf(j.new))
	if err := j.finishWith(", apiServer: {extraArgs: {min-compatibility-version: '"+minor+"'}}")(ctx, w); err != nil {
		return err
	}
	if err := j.publish(ctx, w, j.old, "", "--downgrade"); err == nil || !strings.Contains(err.Error(), "needs "+minor+" or later") {
		return errors.Join(err, errors.New("the way back is open"))
	}
	return nil
}
