package support

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"rekindle/agent/config"
	"rekindle/agent/host"
	"rekindle/internal/osfile"
)

const (
	maxFile        = 1 << 20 // bytes, from the end of a file or of a program's output
	commandTimeout = 10 * time.Second
	logsOfAPod     = 2 // a container's current log and the one before
)

// nodeFiles are the agent's own accounts of the node.
var nodeFiles = []string{"/run/rekindle/status.json", "/run/rekindle/peers.json", "/var/lib/rekindle/boot.json", "/etc/os-release"}

// components are the containers whose logs are collected. Other pods are the users'.
var components = []string{"etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy"}

// commands show the machine. None prints an environment or a command line of another process.
var commands = map[string]string{
	"journal/rekindle.txt":   "journalctl --no-pager -o short-iso -n 5000 -u rekindle*",
	"journal/etcd.txt":       "journalctl --no-pager -o short-iso -n 2000 -u etcd-main -u etcd-events",
	"journal/kubelet.txt":    "journalctl --no-pager -o short-iso -n 2000 -u kubelet",
	"journal/containerd.txt": "journalctl --no-pager -o short-iso -n 1000 -u containerd",
	"journal/kernel.txt":     "journalctl --no-pager -o short-iso -n 500 -k -p warning",
	"machine/units.txt":      "systemctl --no-pager --failed",
	"machine/kernel.txt":     "uname -a",
	"machine/disks.txt":      "df -h -x overlay -x tmpfs",
	"machine/addresses.txt":  "ip -brief address",
	"machine/routes.txt":     "ip route",
	"machine/routes6.txt":    "ip -6 route",
}

// AddNode adds the files of the node whose file system is at root. It runs programs only on the real machine.
func (a *Archive) AddNode(ctx context.Context, root string) {
	for _, name := range nodeFiles {
		data, err := osfile.Tail(filepath.Join(root, name), maxFile)
		a.Add(path.Base(name), data, err)
	}
	a.addPodLogs(filepath.Join(root, "/var/log/pods"))

	if host.New(root).Simulated() {
		return
	}
	for name, line := range commands {
		data, err := run(ctx, strings.Fields(line))
		a.Add(name, data, err)
	}
}

// AddNodeConfig adds the node's effective configuration, or notes why it could not be loaded.
func (a *Archive) AddNodeConfig(cfg *config.Config, err error) {
	var data []byte
	if err == nil {
		data, err = yaml.Marshal(cfg)
	}
	if err != nil {
		a.Add("config.yaml", nil, err)
		return
	}
	a.addConfig("config.yaml", data)
}

// addPodLogs adds the components' newest logs. The kubelet keeps them in NAMESPACE_POD_UID/CONTAINER/RESTARTS.log.
func (a *Archive) addPodLogs(dir string) {
	for _, component := range components {
		pods, _ := filepath.Glob(filepath.Join(dir, "kube-system_"+component+"-*", component)) // the pattern is valid
		for _, container := range pods {
			logs, _ := filepath.Glob(filepath.Join(container, "*.log"))
			slices.SortFunc(logs, func(x, y string) int { return cmp.Or(len(y)-len(x), strings.Compare(y, x)) })
			for _, file := range logs[:min(len(logs), logsOfAPod)] {
				data, err := osfile.Tail(file, maxFile)
				a.Add("pods/"+filepath.Base(filepath.Dir(container))+"/"+filepath.Base(file), data, err)
			}
		}
	}
}

func run(ctx context.Context, args []string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	c := exec.CommandContext(ctx, args[0], args[1:]...)
	c.WaitDelay = time.Second

	data, err := c.Output()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%s: %w: %s", args[0], err, bytes.TrimSpace(failed.Stderr))
	}
	return osfile.LastLines(data, maxFile), err
}
