package main

import (
	"context"
	"errors"
	"time"

	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/region"
)

// The peer's metrics.
const (
	kubeadmMaster = "kubeadm_ready_seconds_master"
	kubeadmMinion = "kubeadm_ready_seconds_minion"
)

// onceByKubeadm adds how long kubeadm takes from a launch until the Node is Ready, on the same machines with the same programs and images.
// Its commands start as soon as systemd answers. Cluster API would start them later, from cloud-init.
func onceByKubeadm(ctx context.Context, o cluster.Options, took map[string]time.Duration) (err error) {
	forKubeadm(&o)
	c, err := cluster.Open(context.WithoutCancel(ctx), o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	ctx, cancel := context.WithTimeout(ctx, bootLimit)
	defer cancel()

	peer := byKubeadm{c, o}
	for before, name := range []string{kubeadmMaster, kubeadmMinion} {
		start := time.Now()
		m, err := peer.oldMachine(ctx)
		switch {
		case err != nil:
		case name == kubeadmMaster:
			c.Balance(func(other *region.Machine) bool { return other == m })
			err = peer.initCluster(ctx, m)
		default:
			err = peer.joinCluster(ctx, m, false)
		}
		if err == nil {
			err = c.Await(ctx, name, func(ctx context.Context) error { return c.NodesReady(ctx, before+1) })
		}
		if err != nil {
			return err
		}
		took[name] = time.Since(start)
	}
	return nil
}
