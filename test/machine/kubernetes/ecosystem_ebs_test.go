//go:build kubernetes

package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/region"
)

var ebsScenes = []step{
	{"three nodes are Ready", bootLimit, launch(1, 2)},
	{"the driver is installed", 6 * time.Minute, install("ebs", "deployment/ebs-csi-controller")},
	{"a StatefulSet gets a volume and writes to it", 4 * time.Minute, startDiary},
	{"its node is terminated", 8 * time.Minute, func(ctx context.Context, w *world) error {
		return w.diaryReturns(ctx, "volume-after-termination", 2, func(id string) error {
			w.Cloud.Terminate(id)
			return nil
		})
	}},
	{"its node hangs", 10 * time.Minute, func(ctx context.Context, w *world) error {
		return w.diaryReturns(ctx, "volume-after-hang", 3, func(id string) error { return w.Hang(id, region.Hang{CheckFails: true}) })
	}},
	{"its deleted namespace returns with the volume", 6 * time.Minute, undeleteDiary},
}

// diary adds its node's name to a file at each start, and prints the file.
const diary = `apiVersion: v1
kind: Namespace
metadata: {name: diary}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: diary, namespace: diary}
spec:
  selector: {matchLabels: {app: diary}}
  template:
    metadata: {labels: {app: diary}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: diary
        image: ` + cluster.Busybox + `
        command: [sh, -c, 'echo $NODE >>/data/nodes && sync -f /data/nodes && cat /data/nodes && sleep 1d']
        env: [{name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
`

// readDiary waits until the diary has some entries, and returns the last.
func (w *world) readDiary(ctx context.Context, entries int) (node string, err error) {
	said, err := w.until(ctx, func(said string) bool { return len(strings.Fields(said)) == entries }, "-n", "diary", "logs", "diary-0", "--request-timeout=2s")
	if err != nil {
		return "", err
	}
	w.Log("the volume has:", strings.Fields(said))
	return strings.Fields(said)[entries-1], nil
}

func startDiary(ctx context.Context, w *world) error {
	if err := w.applyText(ctx, diary); err != nil {
		return err
	}
	_, err := w.readDiary(ctx, 1)
	return err
}

// diaryReturns harms the diary's node. The pod must then start elsewhere, with all its entries.
func (w *world) diaryReturns(ctx context.Context, name string, entries int, harm func(instance string) error) error {
	before, err := w.readDiary(ctx, entries-1)
	if err != nil {
		return err
	}
	start := time.Now()
	if err := harm(before); err != nil {
		return err
	}

	after, err := w.readDiary(ctx, entries)
	if err != nil {
		return err
	}
	figure(name, start)
	if after == before {
		return fmt.Errorf("the pod runs on %s again, want another node", after)
	}
	return nil
}

func undeleteDiary(ctx context.Context, w *world) error {
	if _, err := w.Kubectl(ctx, "delete", "namespace", "diary"); err != nil {
		return err
	}
	t := &typist{world: w, ctx: ctx}
	t.shell("until rekindle undelete ns/diary --dry-run; do sleep 1; done")
	t.shell("rekindle undelete ns/diary --yes", "done in")
	if t.err != nil {
		return t.err
	}
	_, err := w.readDiary(ctx, 4)
	return err
}
