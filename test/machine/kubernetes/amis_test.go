//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/store/storekey"
	"rekindle/test/fake/cloud"
	"rekindle/test/machine/region"
	"rekindle/test/storm/witness/wait"
)

const (
	goodAMI = "ami-0000000000000900d"
	// trialSoak is shorter than the module's, and longer than the kubelet of region.LosesKubelet lasts.
	trialSoak = 80 * time.Second
)

// TestAMIs checks promise 8 for AMIs, under load. The steps stand for the module's apply, and for its way back.
func TestAMIs(t *testing.T) {
	for _, masters := range []int{1, 3} {
		t.Run(fmt.Sprint(masters), func(t *testing.T) {
			life(t, options, []step{
				{"all nodes are Ready", 2 * bootLimit, func(ctx context.Context, w *world) error {
					return errors.Join(launch(masters, 1)(ctx, w), w.DeploySteady(ctx), w.settle(ctx))
				}},
				{"an AMI that never boots harms nothing", 5 * time.Minute, unnoticed(tryBad(region.NeverBoots, "which reports no trouble"))},
				{"an AMI whose kubelet fails harms nothing", 5 * time.Minute, unnoticed(tryBad(region.LosesKubelet, "kubelet.service on ami-"))},
				{"the masters' own bad AMI loses its power", 5 * time.Minute, losePendingMaster},
				{"a good AMI passes, and masters go last", 20 * time.Minute, unnoticed(tryGood)},
			})
		})
	}
}

// startTrial creates the module's group for an AMI.
func (w *world) startTrial(ami string) (group string, err error) {
	spec := w.Cloud.Group("minion").GroupSpec
	given, _, _ := strings.Cut(string(spec.Template.UserData), "lifecycle:")
	spec.Template.ImageID = ami
	spec.Template.UserData = []byte(given + "node: {taints: [{key: rekindle/trial, effect: NoSchedule}]}")
	return w.Groups.CreateTrial(w.Cloud, spec, trialSoak)
}

// startRefresh gives a group an AMI, as the module does.
func (w *world) startRefresh(group, ami string) error {
	template := w.Cloud.Group(group).Template
	template.ImageID = ami
	w.Cloud.SetTemplate(group, template)
	how, err := w.Groups.Refresh(group, false)
	return errors.Join(err, w.Cloud.Refresh(group, how))
}

// awaitStatus waits until `rekindle status STORE` has a line about a group with this text.
func (w *world) awaitStatus(ctx context.Context, group, text string) error {
	return w.Await(ctx, "the status of "+group, func(ctx context.Context) error {
		said, _ := w.Command(ctx, "status", w.Store()) // a failing node makes it exit with 3
		_, about, _ := strings.Cut(strings.Join(strings.Fields(said), " "), group+": ")
		if !strings.Contains(about, text) {
			return fmt.Errorf("got %s, want %q", said, text)
		}
		w.Log(said)
		return nil
	})
}

func tryBad(ami, cause string) func(context.Context, *world) error {
	return func(ctx context.Context, w *world) error {
		trial, err := w.startTrial(ami)
		if err != nil {
			return err
		}
		defer w.Cloud.DeleteGroup(trial)

		err = w.awaitStatus(ctx, trial, cause)
		if members := w.Cloud.Group(trial).Members; len(members) != 1 || members[0].State != "Pending:Wait" {
			err = errors.Join(err, fmt.Errorf("the trial has %+v, want one instance that is not in service", members))
		}
		return err
	}
}

// losePendingMaster refreshes the masters without a trial. The new master's API server serves, so its clients may notice its end.
func losePendingMaster(ctx context.Context, w *world) error {
	before := w.Cloud.Group("master")
	_, err := w.witnessed(ctx, w.Clients(), func(ctx context.Context) error {
		if err := errors.Join(w.startRefresh("master", region.LosesKubelet), w.awaitStatus(ctx, "master", "kubelet.service on ami-")); err != nil {
			return err
		}

		w.Cloud.CancelRefresh("master")
		w.Cloud.SetTemplate("master", before.Template)
		members := w.Cloud.Group("master").Members
		bad := members[len(members)-1].InstanceID
		if voters := w.voters(); before.Desired == 1 && slices.Contains(voters, bad) {
			return fmt.Errorf("the voters are %v, want only the old master", voters)
		}
		w.Cloud.Terminate(bad)
		return w.Await(ctx, "the end of the refresh", func(context.Context) error {
			if now := w.Cloud.Group("master"); now.Refreshing || !slices.Equal(now.Living(), before.Members) {
				return fmt.Errorf("the group has %+v, want %+v", now.Members, before.Members)
			}
			return nil
		})
	})
	return err
}

func tryGood(ctx context.Context, w *world) error {
	trial, err := w.startTrial(goodAMI)
	if err = errors.Join(err, w.awaitStatus(ctx, trial, "has passed")); err != nil {
		return err
	}
	err = errors.Join(w.Cloud.SetDesired(trial, 0), w.startRefresh("master", goodAMI), w.startRefresh("minion", goodAMI))
	if err = errors.Join(err, w.awaitStatus(ctx, "master", "waits for the refresh of minion")); err != nil {
		return err
	}

	var twoVoters time.Duration
	last := time.Now()
	err = wait.For(ctx, "the refreshes", func() error {
		if len(w.voters()) == 2 {
			twoVoters += time.Since(last)
		}
		last = time.Now()

		all := slices.Concat(w.Cloud.Group("master").Living(), w.Cloud.Group("minion").Living())
		isOld := func(m cloud.Member) bool { return w.Cloud.Instance(m.InstanceID).ImageID != goodAMI }
		if slices.ContainsFunc(all, isOld) {
			return fmt.Errorf("the groups have %+v", all)
		}
		return nil
	})
	w.Logf("measured: two voters depended on each other for %s", twoVoters.Round(100*time.Millisecond))
	return err
}

// voters returns the instances that vote in etcd main, by the lineage on the store's disk. It returns nil while that is being written.
func (w *world) voters() (ids []string) {
	data, _ := os.ReadFile(filepath.Join(w.Dir, "s3/objects", strings.TrimPrefix(w.Store(), "s3://"), storekey.Lineage("main")))
	record, err := etcd.ParseLineage(data)
	if err != nil {
		return nil
	}
	for _, m := range record.Members {
		if !m.Learner {
			ids = append(ids, m.Instance)
		}
	}
	return ids
}
