package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	measure "rekindle/test/bench"
	"rekindle/test/fake/s3"
	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/region"
)

const (
	peerProgram = "/opt/docker-registry/usr/bin/docker-registry"
	ourImage    = "example.com/large:1"
	peerImage   = "localhost:5000/large:1"
	// connectionRate is what one connection to S3 delivers, in bytes a second ("Performance design patterns" in its user guide).
	connectionRate = 90e6
)

// peerConfig has the defaults of docker-registry, which then redirects containerd to S3.
const peerConfig = `{version: 0.1, log: {level: error}, http: {addr: "127.0.0.1:5000"},
storage: {s3: {bucket: peer, region: %s, regionendpoint: "https://%s", accesskey: %q, secretkey: %q}}}`

// comparePulls pulls one layer, with and without unpacking it, and with and without S3's limit on a connection.
func (b *imageBench) comparePulls(ctx context.Context) error {
	if err := errors.Join(b.options.AddImage(ctx, ourImage, *pullMiB<<20), b.publish(ctx)); err != nil {
		return err
	}
	before, err := b.agentMemory(ctx, "echo 5 >clear_refs") // resets the peak
	if err = errors.Join(err, b.fillPeer(ctx)); err != nil {
		return err
	}

	fetch := func(image string) []string {
		return cluster.Ctr("content", "fetch", "--hosts-dir", "/etc/containerd/certs.d", image)
	}
	if err := b.compare(ctx, "images_pull", cluster.Pull); err != nil {
		return err
	}
	b.S3.Faults().Clear()
	b.S3.Faults().Add(s3.Fault{Do: s3.Paced(s3Latency, connectionRate)})
	if err := errors.Join(b.compare(ctx, "images_pull_limited", cluster.Pull), b.compare(ctx, "images_fetch_limited", fetch)); err != nil {
		return err
	}

	peak, err := b.agentMemory(ctx, "true")
	measure.Print("images_agent_memory_more", peak-before, "MiB")
	return err
}

// agentMemory runs a command in the agent's directory of /proc, and returns its peak memory in MiB.
func (b *imageBench) agentMemory(ctx context.Context, first string) (float64, error) {
	said, err := b.minion.Run(ctx, "sh", "-ec", "cd /proc/$(systemctl show --value -p MainPID rekindle); "+first+"; grep VmHWM status | tr -dc 0-9")
	kiB, errNumber := strconv.ParseFloat(strings.TrimSpace(said), 64)
	return kiB / 1024, errors.Join(err, errNumber)
}

// fillPeer starts docker-registry on the minion, and pushes the image to it.
func (b *imageBench) fillPeer(ctx context.Context) error {
	if err := b.S3.CreateBucket(ctx, "peer"); err != nil {
		return err
	}
	root := b.S3.Root()
	const start = `echo "$1" >/run/peer.yaml; mkdir /etc/containerd/certs.d/localhost:5000
echo 'server = "http://127.0.0.1:5000"' >/etc/containerd/certs.d/localhost:5000/hosts.toml; systemd-run $0 serve /run/peer.yaml`

	for _, command := range [][]string{
		{"sh", "-ec", start, peerProgram, fmt.Sprintf(peerConfig, b.Cloud.Region(), region.S3Address, root.ID, root.Secret)},
		cluster.Pull(ourImage),
		cluster.Ctr("images", "push", "--local", "--plain-http", peerImage, ourImage),
		cluster.Ctr("images", "remove", "--sync", ourImage),
	} {
		if _, err := b.minion.Run(ctx, command...); err != nil {
			return err
		}
	}
	return nil
}

func (b *imageBench) compare(ctx context.Context, name string, command func(image string) []string) error {
	var took [2][]time.Duration
	for i := range 2 * b.runs {
		image, start := []string{ourImage, peerImage}[i%2], time.Now()
		_, err := b.minion.Run(ctx, command(image)...)
		took[i%2] = append(took[i%2], time.Since(start))

		_, errRemove := b.minion.Run(ctx, cluster.Ctr("images", "remove", "--sync", image)...)
		if err := errors.Join(err, errRemove); err != nil {
			return err
		}
	}
	printPair(name, "docker_registry", took[0], took[1])
	return nil
}
