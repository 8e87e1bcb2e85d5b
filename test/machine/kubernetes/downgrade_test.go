//go:build kubernetes

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"rekindle/agent/config"
	"rekindle/internal/sleep"
	"rekindle/test/fake/cloud"
	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/kubernetes/conformance/suite"
)

// journey takes a cluster between two minor versions of Kubernetes. Its first publication has the old one.
type journey struct {
	cluster.Options
	old, new string
	uids     map[string]string // by the name of a namespace that was made on the way
}

// newJourney gives pods an IAM role, because that policy changes its API version between 1.35 and 1.36.
func newJourney() *journey {
	j := &journey{Options: options, old: options.Versions.Kubernetes, new: options.Next.Kubernetes, uids: map[string]string{}}
	j.Config = "timeouts: {resync: 1m}\naccess: {pods: [{serviceAccount: default/app, role: app}]}\naudit: {upload: true}\n"
	return j
}

// TestDowngradeOfOne follows docs/guides/upgrade-kubernetes.md with the only master, which is lost in each state.
func TestDowngradeOfOne(t *testing.T) {
	j := newJourney()
	const limit = 8 * time.Minute
	life(t, j.Options, []step{
		{"two nodes are Ready", bootLimit, j.launch(1)},
		{"the master goes ahead", limit, j.writing(j.goAhead)},
		{"its successor is ahead", limit, j.losingMasters(j.new, j.old)},
		{"the minion follows, with an alpha feature", limit, j.writing(j.finishWith(alphaFeature))},
		{"its successor has the new version", limit, j.losingMasters(j.new, j.new)},
		{"the minion goes back", limit, j.writing(j.undoTo(j.new))},
		{"the alpha feature keeps the master from going back", limit, j.writing(j.dropAlphaFeature)},
		{"an old version that does not start is refused", limit, j.writing(j.failToGoBack)},
		{"the master goes back once two obstacles are gone", limit, j.writing(j.clearObstacles)},
		{"its successor has the old version", limit, j.losingMasters(j.old, j.old)},
		{"a sample of the conformance suite passes", limit + *sampleBudget, sampleConformance},
		{"both go up again, and close the way back", 2 * limit, j.writing(j.finishForGood)},
	})
}

// TestDowngradeOfThree does the same with three masters, and no client notices.
func TestDowngradeOfThree(t *testing.T) {
	j := newJourney()
	const limit = 15 * time.Minute
	life(t, j.Options, []step{
		{"four nodes are Ready", 2 * bootLimit, j.launch(3)},
		{"the masters go ahead", limit, j.unnoticed(j.goAhead)},
		{"the minion follows", limit, j.unnoticed(j.finishWith(""))},
		{"an instance with the new version is in the warm pool", limit, warmOne},
		{"the minion goes back", limit, j.unnoticed(j.undoTo(j.new))},
		{"the masters go back while that instance starts", limit, j.unnoticed(j.undoWithLaunch)},
		{"the masters go ahead again", limit, j.unnoticed(j.goAhead)},
		{"all masters are lost halfway back", limit, j.loseMastersHalfway},
	})
}

func (j *journey) launch(masters int) func(context.Context, *world) error {
	return func(ctx context.Context, w *world) error {
		return errors.Join(launch(masters, 1)(ctx, w), w.settle(ctx), j.AddNext())
	}
}

func (j *journey) writing(work func(context.Context, *world) error) func(context.Context, *world) error {
	return func(ctx context.Context, w *world) error {
		return w.whileWriting(ctx, func(ctx context.Context) error { return j.keeping(ctx, w, work) })
	}
}

func (j *journey) unnoticed(work func(context.Context, *world) error) func(context.Context, *world) error {
	return func(ctx context.Context, w *world) error {
		seen, err := w.witnessed(ctx, w.Clients(), func(ctx context.Context) error { return j.keeping(ctx, w, work) })
		w.complaints = errors.Join(w.complaints, seen.Unharmed())
		return err
	}
}

// keeping makes an object, and does some work while no kubelet gets ahead of a master. All objects then keep their UIDs, and every kind
// can be listed.
func (j *journey) keeping(ctx context.Context, w *world, work func(context.Context, *world) error) error {
	t, name := &typist{world: w, ctx: ctx}, fmt.Sprint("step-", len(j.uids))
	j.uids[name] = t.kubectl("create namespace -o jsonpath={.metadata.uid}", name)

	working, done := context.WithCancel(ctx)
	var watch errgroup.Group
	watch.Go(func() error { return w.watchSkew(working) })
	err := work(ctx, w)
	done()
	if err = errors.Join(err, watch.Wait()); err != nil {
		return err
	}

	for name, uid := range j.uids {
		t.equal("the UID of "+name, t.kubectl("get namespace -o jsonpath={.metadata.uid}", name), uid)
	}
	kinds := strings.Fields(t.kubectl("api-resources --verbs=list -o name"))
	t.kubectl("get --all-namespaces -o name", strings.Join(kinds, ","))
	return t.err
}

var kubernetesVersion = regexp.MustCompile(`KUBERNETES_VERSION=\W?([0-9.]+)`)

// minors returns the minor version on the disk of each machine of a group whose kubelet has been started since its boot.
func (w *world) minors(group string) (all []int) {
	for _, m := range w.of(group) {
		env, _ := os.ReadFile(m.Path("/etc/rekindle/env")) // a new machine has none
		_, errStarted := os.Lstat(m.Path("/run/systemd/units/invocation:kubelet.service"))
		if found := kubernetesVersion.FindSubmatch(env); found != nil && errStarted == nil {
			all = append(all, config.MinorOf(string(found[1])))
		}
	}
	return all
}

func (w *world) watchSkew(ctx context.Context) error {
	for sleep.For(ctx, time.Second/2) == nil {
		masters, minions := w.minors("master"), w.minors("minion")
		if len(masters) > 0 && len(minions) > 0 && slices.Max(minions) > slices.Min(masters) {
			return fmt.Errorf("minions have the minor versions %v, and masters %v", minions, masters)
		}
	}
	return nil
}

// await waits for the end of a roll-out, and until the Nodes and the API server report these versions.
func (j *journey) await(ctx context.Context, w *world, masters, minions string) error {
	start := time.Now()
	if _, err := w.Rollout(ctx, "status", "--wait"); err != nil {
		return err
	}
	w.Logf("measured: the roll-out takes %s", time.Since(start).Round(time.Second))

	return w.Await(ctx, "the versions", func(ctx context.Context) error {
		served, err := w.Kubectl(ctx, "get", "--raw", "/version")
		if err != nil || !strings.Contains(served, masters) {
			return errors.Join(err, errors.New(served))
		}
		for group, want := range map[string]string{"master": masters, "minion": minions} {
			for _, m := range slices.DeleteFunc(w.Cloud.Group(group).Members, isWarm) {
				got, err := w.Kubectl(ctx, "get", "node", m.InstanceID, "-o", "jsonpath={.status.nodeInfo.kubeletVersion}{.spec.unschedulable}")
				if err != nil || got != "v"+want {
					return errors.Join(err, fmt.Errorf("%s has %s, want %s", m.InstanceID, got, want))
				}
			}
		}
		return nil
	})
}

// publish publishes a version with more settings of Kubernetes.
func (j *journey) publish(ctx context.Context, w *world, version, more string, flags ...string) error {
	o := j.Options
	o.Versions.Kubernetes, o.Kubernetes = version, more
	return w.Change(ctx, o, "", flags...)
}

func (j *journey) goAhead(ctx context.Context, w *world) error {
	if err := j.publish(ctx, w, j.new, ", nodeVersion: "+j.old); err != nil {
		return err
	}
	return j.await(ctx, w, j.new, j.old)
}

// finishWith gives all nodes the new version, with more settings of Kubernetes.
func (j *journey) finishWith(more string) func(context.Context, *world) error {
	return func(ctx context.Context, w *world) error {
		if err := j.publish(ctx, w, j.new, more); err != nil {
			return err
		}
		return j.await(ctx, w, j.new, j.new)
	}
}

// undoTo undoes all since the first publication. The masters then have this version.
func (j *journey) undoTo(masters string) func(context.Context, *world) error {
	return func(ctx context.Context, w *world) error {
		out, err := w.Rollout(ctx, "undo", "1")
		w.Log(out)
		if err != nil {
			return err
		}
		return j.await(ctx, w, masters, j.old)
	}
}

// losingMasters ends the masters with their disks. Their successors have all writes, and these versions.
func (j *journey) losingMasters(masters, minions string) func(context.Context, *world) error {
	return func(ctx context.Context, w *world) error {
		return j.keeping(ctx, w, func(ctx context.Context, w *world) error {
			if err := endMasters(ctx, w); err != nil {
				return err
			}
			return j.await(ctx, w, masters, minions)
		})
	}
}

func isWarm(m cloud.Member) bool { return strings.HasPrefix(m.State, "Warmed:") }

func warmOne(ctx context.Context, w *world) error {
	w.Cloud.SetWarmPool("minion", 1)
	return w.Await(ctx, "a prepared instance", func(context.Context) error {
		all := w.Cloud.Group("minion").Members
		if !slices.ContainsFunc(all, func(m cloud.Member) bool { return m.State == "Warmed:Stopped" }) {
			return fmt.Errorf("the group has %+v", all)
		}
		return nil
	})
}

// undoWithLaunch takes the masters back, and takes the warm pool's instance once the first master has the old version.
func (j *journey) undoWithLaunch(ctx context.Context, w *world) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return j.undoTo(j.old)(ctx, w) })
	group.Go(func() error {
		err := j.awaitFirstTurn(ctx, w)
		w.Cloud.SetWarmPool("minion", 0)
		return errors.Join(err, w.Cloud.SetDesired("minion", 2))
	})
	return group.Wait()
}

func (j *journey) awaitFirstTurn(ctx context.Context, w *world) error {
	return w.Await(ctx, "the first master's turn", func(context.Context) error {
		if all := w.minors("master"); !slices.Contains(all, config.MinorOf(j.old)) {
			return fmt.Errorf("the masters have %v", all)
		}
		return nil
	})
}

// loseMastersHalfway terminates all masters without warning, while they have both versions. Their successors finish the downgrade.
func (j *journey) loseMastersHalfway(ctx context.Context, w *world) error {
	return j.keeping(ctx, w, func(ctx context.Context, w *world) error {
		if _, err := w.Rollout(ctx, "undo", "1"); err != nil {
			return err
		}
		if err := j.awaitFirstTurn(ctx, w); err != nil {
			return err
		}

		w.terminate(w.of("master"))
		err := w.Await(ctx, "three successors", func(context.Context) error {
			if all := w.minors("master"); len(all) != 3 {
				return fmt.Errorf("the masters have %v", all)
			}
			return nil
		})
		return errors.Join(err, j.await(ctx, w, j.old, j.old))
	})
}

var sampleBudget = flag.Duration("budget", 0, "how long conformance tests run on the cluster that has gone back")

// sampleConformance adds a minion, because some tests need two.
func sampleConformance(ctx context.Context, w *world) error {
	if *sampleBudget == 0 {
		w.Skip("-budget is 0")
	}
	kubeconfig, err := w.Kubeconfig()
	err = errors.Join(err, os.MkdirAll(given.Out, 0o755), w.Cloud.SetDesired("minion", 2),
		w.Await(ctx, "three nodes", func(ctx context.Context) error { return w.NodesReady(ctx, 3) }))
	if err != nil {
		return err
	}

	sample := suite.Suite{Programs: w.Programs(), Kubeconfig: kubeconfig, Out: given.Out, Procs: 8, Seed: time.Now().Unix(), Budget: *sampleBudget}
	result, err := sample.Run(ctx)
	result.Print(w.Output())
	if result.Failed() {
		return errors.New("conformance tests have failed")
	}
	return err
}
