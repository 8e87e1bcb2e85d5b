// Package pods is the state that the stand-in kubelet writes and the stand-in containerd serves: a node's sandboxes and containers.
package pods

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"rekindle/test/lab/standin/root"
)

// Only the kubelet writes the state. containerd marks a sandbox as stopped with a file of its own, so neither needs a lock.
const (
	dir       = "/run/containerd/stand-in"
	statePath = dir + "/sandboxes.json"
)

// Sandbox is one run of a pod.
type Sandbox struct {
	ID, UID         string
	Name, Namespace string
	Seen            time.Time // when the kubelet first read the pod
	Created         time.Time
	Containers      []Container
}

// Container is one attempt to run a container.
type Container struct {
	ID, Name string
	Attempt  int
	Created  time.Time
	Exited   bool
}

// Read returns the node's sandboxes.
func Read() (all []Sandbox, err error) {
	data, err := os.ReadFile(root.Path(statePath))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(data, &all)
	return all, err
}

// Write replaces the node's sandboxes.
func Write(all []Sandbox) error {
	data, err := json.Marshal(all)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(root.Path(dir), 0o755); err != nil {
		return err
	}

	path := root.Path(statePath)
	if err := os.WriteFile(path+".new", data, 0o644); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// Stop marks the sandbox as stopped. The kubelet then ends its containers, and starts a new one if it still has the pod.
func (s Sandbox) Stop() error { return os.WriteFile(s.stopMark(), nil, 0o644) }

// Stopped reports whether Stop was called.
func (s Sandbox) Stopped() bool {
	_, err := os.Stat(s.stopMark())
	return err == nil
}

func (s Sandbox) stopMark() string { return filepath.Join(root.Path(dir), s.ID+".stopped") }
