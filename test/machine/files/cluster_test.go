//go:build machine

package files

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/internal/sleep"
	"rekindle/test/fake/cloud"
	lab "rekindle/test/lab/region"
	"rekindle/test/machine/region"
)

const (
	// verdictWithin is how long the operator follows a bad publication's roll-out.
	verdictWithin = 2 * time.Minute
	// startWithin is how long a node is left alone after an event. With less, the remedy could arrive before the start that it tests.
	startWithin = time.Minute
	// lookAgain is the pause between two looks at a node. Dozens of clusters share the processors.
	lookAgain = time.Second
)

// cluster has a bucket, and an Auto Scaling group of one etcd node.
type cluster struct {
	*world
	name   string // also of the group and the bucket
	store  string
	dir    string // the directory that is published
	serial int    // of the newest publication
	writes writes
}

func (w *world) newCluster(ctx context.Context, name, authority string) (*cluster, error) {
	c := &cluster{world: w, name: name, store: "s3://" + name, dir: filepath.Join(w.Dir, name)}
	w.ofGroup.Store(name, w.images[authority])
	return c, lab.CreateStore(ctx, w.Cloud, w.S3, c.store, w.NodeProfile)
}

// close terminates the node, and saves the journals of all that there have been.
func (c *cluster) close() (err error) {
	c.Cloud.DeleteGroup(c.name)
	c.Cloud.Settle()
	for _, i := range c.Cloud.Instances() {
		if i.Group == c.name {
			err = errors.Join(err, c.MoveLogs(i.ID, filepath.Join(c.out, c.name)))
		}
	}
	return err
}

func (c *cluster) launch() error {
	return c.Groups.Create(c.Cloud, cloud.GroupSpec{
		Name: c.name, Desired: 1,
		Tags: map[string]string{"rekindle:role": "etcd", "rekindle:cluster": c.name},
		Template: cloud.InstanceSpec{
			Type: "m5.large", Role: lab.MasterProfile, UserData: []byte("store: " + c.store + "\n"),
			Metadata: cloud.MetadataOptions{Tags: true},
		},
	})
}

// begin boots the cluster with a good publication, and waits until that is stable.
func (c *cluster) begin(ctx context.Context) error {
	if err := c.publish(ctx, nil); err != nil {
		return err
	}
	if err := c.launch(); err != nil {
		return err
	}
	return await(ctx, *patience, c.isStable)
}

// isStable fails unless the node has proved the newest publication. `rollout status` is also content with a role that has no node yet.
func (c *cluster) isStable() error {
	s, err := c.status()
	if err != nil {
		return err
	}

	proved := func(r status.RolloutRole) bool { return r.State == "stable" && r.Done > 0 }
	if s.Rollout == nil || s.Rollout.Serial != c.serial || !slices.ContainsFunc(s.Rollout.Roles, proved) {
		return fmt.Errorf("the node is %s %q, with the roll-out %+v", s.State, s.Message, s.Rollout)
	}
	return nil
}

func (c *cluster) machine() (*region.Machine, error) {
	for _, m := range c.Machines() {
		if m.Group == c.name {
			return m, nil
		}
	}
	return nil, errors.New("the group has no machine")
}

func (c *cluster) status() (*status.Status, error) {
	m, err := c.machine()
	if err != nil {
		return nil, err
	}
	return m.Status()
}

func (c *cluster) tree() (tree, error) {
	m, err := c.machine()
	if err != nil {
		return nil, err
	}
	return readTree(m.Root)
}

// The exit codes of the agent's commands.
const (
	exitFailed  = 1
	exitRefused = 2
)

func exitsWith(err error, code int) bool {
	exit, isExit := errors.AsType[*exec.ExitError](err)
	return isExit && exit.ExitCode() == code
}

func (c *cluster) publish(ctx context.Context, files []file) error {
	err := c.runPublish(ctx, files)
	if err == nil {
		c.serial++
	}
	return err
}

func (c *cluster) runPublish(ctx context.Context, files []file, flags ...string) error {
	if err := writeDirectory(c.dir, files); err != nil {
		return err
	}
	_, err := c.Command(ctx, append([]string{"publish", c.dir, c.store}, flags...)...)
	return err
}

// publishAccepted publishes those of the files that `publish` does not refuse.
func (c *cluster) publishAccepted(ctx context.Context, files []file) (accepted, refused []file, err error) {
	err = c.publish(ctx, files)
	if !exitsWith(err, exitRefused) {
		return files, nil, err
	}

	for _, f := range files {
		err := c.runPublish(ctx, append(accepted, f), "--dry-run")
		switch {
		case exitsWith(err, exitRefused):
			refused = append(refused, f)
		case err != nil:
			return nil, nil, err
		default:
			accepted = append(accepted, f)
		}
	}
	if len(accepted) == 0 {
		return nil, refused, nil
	}
	return accepted, refused, c.publish(ctx, accepted)
}

// awaitVerdict follows the newest publication's roll-out, and returns how it has ended.
func (c *cluster) awaitVerdict(ctx context.Context) string {
	_, err := c.Command(ctx, "rollout", "status", c.store, "--wait", "--timeout", verdictWithin.String())
	switch {
	case err == nil && await(ctx, startWithin, c.isStable) == nil:
		return "stable"
	case exitsWith(err, exitFailed):
		return "refused by the node"
	}
	return "undecided"
}

// undergo lets an event happen, and waits for a new agent that is ready. A bad file may prevent that, which is no error.
func (c *cluster) undergo(ctx context.Context, e event) error {
	if e == replace {
		_ = c.awaitStored(ctx) // if backups have stopped, the writes are lost, and the draw fails for that
	}
	m, err := c.machine()
	if err != nil {
		return err
	}

	since := time.Now()
	switch e {
	case restart:
		_, _ = m.Run(ctx, "systemctl", "restart", "--no-block", plan.AgentUnit) // systemd refuses a damaged unit
	case reboot:
		c.Reboot(m.ID)
	case replace:
		c.Cloud.Terminate(m.ID)
		c.Cloud.Settle()
	}

	_ = await(ctx, startWithin, func() error {
		s, err := c.status()
		if err == nil && s.Boot.Ready.Before(since) {
			return errors.New("no new agent is ready")
		}
		return err
	})
	return ctx.Err()
}

// awaitRuns waits until the node is ready, and has accepted a publication.
func (c *cluster) awaitRuns(ctx context.Context, serial int) error {
	return await(ctx, *patience, func() error {
		s, err := c.status()
		if err != nil {
			return err
		}
		if s.State == status.StateReady && s.Rollout != nil && s.Rollout.Serial == serial {
			return nil
		}
		return fmt.Errorf("want publication %d on a ready node, got %s %s %q, roll-out %+v, warnings %+v",
			serial, s.State, s.Reason, s.Message, s.Rollout, s.Warnings)
	})
}

// await calls ask until it succeeds. After the limit it returns ask's last error.
func await(ctx context.Context, limit time.Duration, ask func() error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		err := ask()
		if err == nil || sleep.For(ctx, lookAgain) != nil {
			return err
		}
	}
}
