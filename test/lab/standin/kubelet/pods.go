package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"

	"rekindle/agent/kube/kubetest"
	"rekindle/test/lab/standin/pods"
	"rekindle/test/lab/standin/root"
)

// syncInterval is how often the manifests are looked at and crashed containers are started again.
const syncInterval = 200 * time.Millisecond

// podRunner simulates the static pods. Their servers live in this process, so they end with it. Their sandboxes stay, and the next
// kubelet adopts them.
type podRunner struct {
	dir, node, address string           // the manifests, and the node's name and address
	objects            *kubetest.Server // the API server's, which outlive its pod

	listing string // the names, sizes and times of the manifests when they were last read
	running []*staticPod
	written []pods.Sandbox
}

// staticPod is a pod that the kubelet has read.
type staticPod struct {
	*v1.Pod
	uid        string
	seen       time.Time
	sandbox    pods.Sandbox
	containers []*container
}

// newPodRunner starts the pods in dir.
func newPodRunner(dir, node, address string) (*podRunner, error) {
	r := &podRunner{dir: dir, node: strings.ToLower(node), address: address, objects: kubetest.NewServer()}
	var err error
	if r.written, err = pods.Read(); err != nil {
		return nil, err
	}
	return r, r.sync(time.Now())
}

// run keeps the pods in line with the manifests until ctx ends.
func (r *podRunner) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			for _, pod := range r.running {
				pod.stop()
			}
			return
		case <-time.After(syncInterval):
		}
		if err := r.sync(time.Now()); err != nil {
			say("static pods: %v", err)
		}
	}
}

func (r *podRunner) sync(now time.Time) error {
	r.readChanges()

	var all []pods.Sandbox
	for _, pod := range r.running {
		if pod.sandbox.ID == "" || pod.sandbox.Stopped() {
			pod.stop()
			if r.leftFor(pod) < 0 && pods.CheckRuntime() != nil {
				continue
			}
			r.createSandbox(pod, now)
		}

		pod.sandbox.Containers = nil
		for _, c := range pod.containers {
			r.startIfDue(pod, c, now)
			pod.sandbox.Containers = append(pod.sandbox.Containers, c.attempts...)
		}
		all = append(all, pod.sandbox)
	}

	if reflect.DeepEqual(all, r.written) {
		return nil
	}
	if err := pods.Write(all); err != nil {
		return err
	}
	r.written = all
	return nil
}

// readChanges reads the manifests if one has changed, and stops the pods that are gone.
func (r *podRunner) readChanges() {
	listing := listManifests(r.dir)
	if listing == r.listing {
		return
	}
	r.listing = listing
	manifests, err := readStaticPods(r.dir)
	if err != nil {
		say("%v", err)
		return
	}

	var next []*staticPod
	for _, manifest := range manifests {
		parsed, _ := json.Marshal(manifest) //nolint:errchkjson // it was decoded from JSON
		pod := &staticPod{Pod: manifest, uid: fmt.Sprintf("%.16x", sha256.Sum256(parsed)), seen: time.Now()}
		if i := slices.IndexFunc(r.running, func(p *staticPod) bool { return p.uid == pod.uid }); i >= 0 {
			pod = r.running[i]
		}
		next = append(next, pod)
	}

	for _, pod := range r.running {
		if !slices.Contains(next, pod) {
			pod.stop()
			say("static pod %s: stopped", pod.Name)
		}
	}
	r.running = next
}

func listManifests(dir string) string {
	entries, _ := os.ReadDir(root.Path(dir))
	var listing strings.Builder
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			fmt.Fprintln(&listing, e.Name(), info.Size(), info.ModTime().UnixNano())
		}
	}
	return listing.String()
}

// leftFor returns the index in written of the pod's running sandbox, or -1.
func (r *podRunner) leftFor(pod *staticPod) int {
	return slices.IndexFunc(r.written, func(s pods.Sandbox) bool { return s.UID == pod.uid && !s.Stopped() })
}

// createSandbox gives the pod a new sandbox, or the one that an earlier kubelet left.
func (r *podRunner) createSandbox(pod *staticPod, now time.Time) {
	pod.sandbox = pods.Sandbox{ID: rand.Text(), UID: pod.uid, Name: pod.Name + "-" + r.node, Namespace: cmp.Or(pod.Namespace, "default"),
		Seen: pod.seen, Created: now}
	if i := r.leftFor(pod); i >= 0 {
		pod.sandbox = r.written[i]
	}

	pod.containers = nil
	for _, spec := range pod.Spec.Containers {
		attempts := slices.DeleteFunc(slices.Clone(pod.sandbox.Containers), func(c pods.Container) bool { return c.Name != spec.Name })
		pod.containers = append(pod.containers, &container{Container: spec, attempts: attempts})
	}
	say("static pod %s: simulated", pod.Name)
}

func (p *staticPod) stop() {
	for _, c := range p.containers {
		if c.stop != nil {
			c.stop()
			c.stop = nil
		}
	}
}
