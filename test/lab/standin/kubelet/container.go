package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"

	"rekindle/test/lab/standin/pods"
	"rekindle/test/lab/standin/root"
)

// container is a container of a static pod.
type container struct {
	v1.Container
	attempts []pods.Container // the last two, oldest first
	stop     func()           // set while it runs
	crashes  int
	retry    time.Time // when it is started again after a crash
}

// startIfDue starts a container that does not run. One that crashes is started after 1, 2, 4 ... seconds, ten times as fast as by the
// real kubelet. An image with the tag `missing` cannot be pulled.
func (r *podRunner) startIfDue(pod *staticPod, c *container, now time.Time) {
	if c.stop != nil || now.Before(c.retry) || strings.HasSuffix(c.Image, ":missing") {
		return
	}

	attempt := pods.Container{ID: rand.Text(), Name: c.Name, Created: now}
	if len(c.attempts) > 0 {
		last := c.attempts[len(c.attempts)-1]
		attempt.Attempt = last.Attempt + 1
		c.attempts = []pods.Container{last}
		if !last.Exited { // it has outlived an earlier kubelet
			attempt, c.attempts = last, nil
		}
	}

	var err error
	line := "stand-in: running"
	if c.stop, err = r.start(pod, c.Container); err != nil {
		say("static pod %s: %v", pod.Name, err)
		line, attempt.Exited = "Error: "+err.Error(), true
		c.retry = now.Add(time.Second << min(c.crashes, 8))
		c.crashes++
	}

	if err := writeLog(pod.sandbox, attempt, line); err != nil {
		say("static pod %s: log: %v", pod.Name, err)
	}
	c.attempts = append(c.attempts, attempt)
}

// start does what the container's program does first: it checks its flags and opens its port.
func (r *podRunner) start(pod *staticPod, c v1.Container) (stop func(), err error) {
	if err := checkFlags(slices.Concat(c.Command, c.Args)); err != nil {
		return nil, err
	}

	switch {
	case pod.Name == apiServerPod && c.Name == pod.Spec.Containers[0].Name:
		api, err := newAPIServer(pod.Pod)
		if err != nil {
			return nil, err
		}
		api.objects = r.objects
		return api.start()
	case c.Name == "etcd":
		return func() {}, nil // etcd is never simulated, so nothing may answer in its place
	}
	return serveProbe(c, r.address)
}

// integerFlags are some of the Kubernetes components' flags that take an integer.
var integerFlags = strings.Fields(`
	audit-log-maxage audit-log-maxbackup audit-log-maxsize concurrent-deployment-syncs conntrack-max-per-core conntrack-min
	kube-api-burst max-mutating-requests-inflight max-requests-inflight secure-port v
`)

// checkFlags rejects some of the flags that the real programs reject, in their words.
func checkFlags(args []string) error {
	for _, arg := range args {
		flag, isFlag := strings.CutPrefix(arg, "--")
		name, value, hasValue := strings.Cut(flag, "=")
		switch {
		case !isFlag:
		case name == "no-such-flag":
			return errors.New("unknown flag: --no-such-flag")
		case hasValue && slices.Contains(integerFlags, name):
			if _, err := strconv.ParseInt(value, 0, 64); err != nil {
				return fmt.Errorf("invalid argument %q for %q flag: %w", value, "--"+name, err)
			}
		}
	}
	return nil
}

// writeLog writes an attempt's log in the place and format of the real runtime.
func writeLog(s pods.Sandbox, c pods.Container, line string) error {
	dir := filepath.Join(root.Path("/var/log/pods"), s.Namespace+"_"+s.Name+"_"+s.UID, c.Name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	text := fmt.Sprintf("%s stderr F %s\n", time.Now().UTC().Format(time.RFC3339Nano), line)
	return os.WriteFile(filepath.Join(dir, strconv.Itoa(c.Attempt)+".log"), []byte(text), 0o644)
}
