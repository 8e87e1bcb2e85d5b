package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"rekindle/agent/kube"
	"rekindle/test/fake/internet"
	lab "rekindle/test/lab/region"
	"rekindle/test/machine/nspawn"
	"rekindle/test/machine/region"
	"rekindle/test/storm/witness/wait"
)

// clone copies containerd's store as quickly as a disk snapshot. It hard-links the immutable layers and copies only the databases.
const clone = `set -e
cp -al "$1" "$2"
find "$2" -name '*.db' | while read -r db; do cp "$db" "$db.own" && mv "$db.own" "$db"; done`

// Cluster is a running cluster. It lives in the process that region.Apart started.
type Cluster struct {
	*region.Region
	programs  string
	agnhost   string
	front     *forwarder
	targets   atomic.Pointer[func(*region.Machine) bool] // of front
	image     atomic.Pointer[Options]                    // of the instances that are launched next
	balancers *balancers
	registry  io.Closer          // nil without Options.Suite
	upstreams *internet.Internet // nil without Options.Addons
	ami       string             // the one that Karpenter launches
}

// Open creates a region without instances for a prepared run. It removes the state of the run's previous cluster.
func Open(ctx context.Context, o Options) (*Cluster, error) {
	for _, left := range []string{"s3", "machines", "kubeconfig"} {
		if err := os.RemoveAll(filepath.Join(o.Dir, left)); err != nil {
			return nil, err
		}
	}
	if err := errors.Join(o.chooseController(), o.writeConfig()); err != nil {
		return nil, err
	}
	trees, err := Trees(ctx)
	if err != nil {
		return nil, err
	}

	c, first := &Cluster{programs: o.programs()}, o
	if o.Released != "" {
		first = o.released()
	}
	c.image.Store(&first)
	base := ":" + strings.Join(trees, ":")

	r, err := region.Open(ctx, region.Options{
		Dir: o.Dir, Image: o.layer() + base, Assets: o.assets(), Binary: first.Binary,
		Prefixes: o.Prefixes, Dual: o.Dual, Groups: o.Groups, Route53: o.Route53, Replica: o.Replica, Force: o.Force,
		NodeProfile: o.nodeProfile(), Cards: o.Cards,
		Unpublished: o.Kubeadm || o.Unpublished,
		Name:        o.Name, APIPort: cmp.Or(o.APIPort, 6443), OpenPorts: o.OpenPorts, AllPortsOpen: o.Suite, // its tests use NodePorts and host ports
		Prepare: func(m *nspawn.Options) error {
			image := c.image.Load()
			m.Base, m.Containers = image.layer()+base, filepath.Join(m.Dir, "containerd")
			if o.Kubeadm {
				m.Binds = append(m.Binds, filepath.Join(c.programs, "kubeadm")+":/usr/local/bin/kubeadm")
			}
			if o.Machine != nil {
				if err := o.Machine(m); err != nil {
					return err
				}
			}
			if o.Bare {
				return nil
			}
			if out, err := exec.Command("sh", "-c", clone, "sh", image.containers(), m.Containers).CombinedOutput(); err != nil {
				return fmt.Errorf("containerd's store: %w\n%s", err, out)
			}
			return nil
		},
	})
	if err != nil {
		return nil, err
	}
	c.Region = r
	tag, err := os.ReadFile(o.agnhost())
	c.agnhost = string(tag)
	if err != nil && !o.Lean {
		return nil, errors.Join(err, r.Close())
	}
	c.Balance(func(m *region.Machine) bool { return m.Group == "master" })
	if c.front, err = c.openFront(); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	if c.balancers, err = openBalancers(r); err != nil {
		return nil, errors.Join(err, c.front.Close(), r.Close())
	}
	if o.Suite {
		if c.registry, err = serveRegistry(ctx, filepath.Join(o.Dir, "registry"), o.mirrored()...); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	if len(o.Addons) > 0 {
		c.upstreams, err = serveUpstreams(ctx, o)
		if err = errors.Join(err, c.applyModule(o)); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	return c, nil
}

// Launch makes the Auto Scaling groups.
func (c *Cluster) Launch(masters, minions int) error {
	return errors.Join(c.Group("master", lab.MasterProfile, masters), c.Group("minion", c.NodeProfile, minions))
}

// Close stops all machines.
func (c *Cluster) Close() error {
	err := errors.Join(c.front.Close(), c.balancers.Close(), c.Region.Close())
	if c.registry != nil {
		err = errors.Join(err, c.registry.Close())
	}
	if c.upstreams != nil {
		err = errors.Join(err, c.upstreams.Close())
	}
	return err
}

// Err returns failures of the simulated machines and load balancers themselves.
func (c *Cluster) Err() error { return errors.Join(c.Region.Err(), c.balancers.Err()) }

// Agnhost returns the tag of the Kubernetes test image in the store.
func (c *Cluster) Agnhost() string { return c.agnhost }

// Programs returns the directory that holds kubectl and, with Options.Suite, the test binaries.
func (c *Cluster) Programs() string { return c.programs }

// Kubectl runs kubectl as the cluster's administrator, against any master that answers, and returns what it printed.
func (c *Cluster) Kubectl(ctx context.Context, args ...string) (string, error) {
	return c.KubectlInput(ctx, "", args...)
}

// KubectlInput is Kubectl with a standard input.
func (c *Cluster) KubectlInput(ctx context.Context, input string, args ...string) (string, error) {
	config, err := c.Kubeconfig()
	if err != nil {
		return "", err
	}
	cmd := exec.CommandContext(ctx, filepath.Join(c.programs, "kubectl"), append([]string{"--kubeconfig=" + config}, args...)...)
	cmd.Stdin = strings.NewReader(input)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return string(out), fmt.Errorf("kubectl %s: %w\n%s%s", strings.Join(args, " "), err, out, &stderr)
	}
	return string(out), nil
}

// Client returns an admin client for frequent requests. Each client has its own connections, because those to a killed master would hang.
func (c *Cluster) Client() (*kube.Client, error) {
	config, err := c.Kubeconfig()
	if err != nil {
		return nil, err
	}
	return kube.Open(kube.Options{Kubeconfig: config, Dial: (&net.Dialer{Timeout: time.Second}).DialContext})
}

// Picture writes an instance's boot timeline as SVG.
func (c *Cluster) Picture(ctx context.Context, instance, to string) error {
	for _, m := range c.Machines() {
		if m.ID != instance {
			continue
		}
		if _, err := m.Run(ctx, "rekindle", "timeline", "--svg", "/run/boot.svg"); err != nil {
			return err
		}
		data, err := os.ReadFile(m.Path("/run/boot.svg"))
		if err != nil {
			return err
		}
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			return err
		}
		return os.WriteFile(to, data, 0o644)
	}
	return fmt.Errorf("there is no instance %s", instance)
}

// Kubeconfig copies a master's admin kubeconfig, points it at the load balancer for the masters, and returns its path.
func (c *Cluster) Kubeconfig() (string, error) {
	path := filepath.Join(c.Dir, "kubeconfig")
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	err := errors.New("no master has booted")
	for _, m := range c.Machines() {
		var data []byte
		if m.Up() != nil {
			continue
		}
		if data, err = os.ReadFile(m.Path("/etc/kubernetes/admin.conf")); err != nil {
			continue
		}
		lines := strings.Split(string(data), "\n")
		for i, line := range lines {
			if before, _, ok := strings.Cut(line, "server: "); ok {
				lines[i] = before + "server: https://" + c.front.Address() + "\n" + before + "tls-server-name: api.internal." + c.Region.Name
			}
		}
		return path, os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600)
	}
	return "", fmt.Errorf("kubeconfig: %w", err)
}

// Await polls ask until it succeeds. If ctx ends first, it returns the last error.
func (c *Cluster) Await(ctx context.Context, what string, ask func(context.Context) error) error {
	return wait.For(ctx, what, func() error {
		asking, cancel := context.WithTimeout(ctx, 20*time.Second)
		defer cancel()
		return errors.Join(c.Err(), ask(asking))
	})
}
