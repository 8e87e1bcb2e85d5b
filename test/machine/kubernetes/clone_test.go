//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"rekindle/agent/etcd"
	"rekindle/agent/store"
	"rekindle/test/machine/region"
)

// inAWS has objects that stand for something in AWS, and some that do not.
const inAWS = `apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Service, metadata: {name: balanced}, spec: {type: LoadBalancer, ports: [{port: 80}]}}
- apiVersion: networking.k8s.io/v1
  kind: Ingress
  metadata: {name: alb, finalizers: [ingress.k8s.aws/resources]}
  spec: &backend {defaultBackend: {service: {name: web, port: {number: 80}}}}
- {apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: nginx}, spec: *backend}
- apiVersion: v1
  kind: PersistentVolume
  metadata: {name: ebs}
  spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, csi: {driver: ebs.csi.aws.com, volumeHandle: vol-1}}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: bound}
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: pending}
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}
`

// restoreAsClone marks the replica's lineage as `etcd clone` does, and replaces the master. So the restore meets a real API server's objects.
func restoreAsClone(ctx context.Context, w *world) error {
	claimIs := func(phase string) error {
		return w.Await(ctx, "the claim to be "+phase, func(ctx context.Context) error {
			_, err := w.Kubectl(ctx, "wait", "pvc/bound", "--for=jsonpath={.status.phase}="+phase, "--timeout=3s", "--request-timeout=3s")
			return err
		})
	}
	if _, err := w.KubectlInput(ctx, inAWS, "create", "-f", "-"); err != nil {
		return err
	}
	if err := claimIs("Bound"); err != nil {
		return err
	}

	master := w.of("master")[0]
	_, err := master.Run(ctx, "rekindle", "etcd", "snapshot")
	if err := errors.Join(err, markAsClone(ctx, w)); err != nil {
		return err
	}
	w.Cloud.Terminate(master.ID)
	if err := claimIs("Lost"); err != nil {
		return err
	}

	const want = "service/kubernetes service/web ingress.networking.k8s.io/nginx persistentvolumeclaim/bound"
	names, err := w.Kubectl(ctx, "get", "services,ingresses,pv,pvc", "--output=name")
	if got := strings.Join(strings.Fields(names), " "); err == nil && got != want {
		err = fmt.Errorf("the clone has %s, want %s", got, want)
	}
	return err
}

func markAsClone(ctx context.Context, w *world) error {
	records := store.NewS3(w.S3.Client(), strings.TrimPrefix(region.ReplicaStore, "s3://"), "")
	record, was, err := etcd.ReadLineage(ctx, records, "main")
	if err != nil {
		return err
	}
	record.Origin = &etcd.Origin{Store: region.Store, Generation: record.Generation, Clone: true}
	return etcd.SwapLineage(ctx, records, slog.New(slog.DiscardHandler), "main", record, was)
}
