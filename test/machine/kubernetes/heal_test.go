//go:build kubernetes

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"rekindle/test/fake/cloud"
	"rekindle/test/lab/groups"
	"rekindle/test/machine/region"
	"rekindle/test/storm/witness"
)

var (
	delayScale   = flag.Float64("ec2-delays", 0.1, "TestHeal: multiplies EC2's typical delays")
	replaceAfter = flag.Duration("replace-after", 150*time.Second, "TestHeal: health.replaceAfter, which has to outlast the watchdog")
	onlyDeaths   = flag.String("deaths", "", "TestHeal: only the deaths with these names, separated by commas")
)

// ward is a cluster in which one kind of machine dies again and again.
type ward struct {
	name             string
	masters, minions int
	group            string // of the victims
	volume           bool   // etcd has its own
	deaths           []string
}

// A group's daily budget allows three replacements, so no ward has more deaths that need one.
var wards = []ward{
	{name: "one-master", masters: 1, minions: 1, group: "master",
		deaths: []string{"terminated", "stopped", "hangs-check-fails", "hangs-reset-cures", "hangs-in-each-boot", "hangs-on-ebs",
			"disk-fails", "etcd-incurable", "bad-host"}},
	{name: "one-master-volume", masters: 1, minions: 1, group: "master", volume: true, deaths: []string{"terminated"}},
	{name: "three-masters", masters: 3, minions: 1, group: "master",
		deaths: []string{"terminated", "stopped", "hangs-check-fails", "hangs-reset-cures", "hangs-for-good", "disk-fails", "bad-host"}},
	{name: "minion", masters: 1, minions: 2, group: "minion",
		deaths: []string{"terminated", "stopped", "hangs-check-fails", "hangs-reset-cures", "hangs-for-good", "disk-fails", "bad-host"}},
}

// TestHeal lets machines die in every way, in an EC2 that takes its time. It prints the figures of `make bench-heal`, and fails if
// the cluster does not come back, loses more than it may, or loses a second machine. It does not judge the times.
func TestHeal(t *testing.T) {
	for _, ward := range wards {
		t.Run(ward.name, func(t *testing.T) {
			o := options
			o.Groups = groups.Settings{Delays: *delayScale, Replace: true}
			o.Config = fmt.Sprintf("health: {replaceAfter: %s}\n", *replaceAfter)
			if ward.volume {
				o.Config += region.EtcdVolumeYAML
			}

			steps := []step{{"the nodes are Ready", bootLimit, ward.open}}
			for _, name := range ward.deaths {
				if *onlyDeaths == "" || slices.Contains(strings.Split(*onlyDeaths, ","), name) {
					steps = append(steps, step{name, *replaceAfter + 15*time.Minute, ward.suffer(name)})
				}
			}
			if len(steps) > 1 {
				life(t, o, steps)
			}
		})
	}
}

// keeper is a StatefulSet of the image %s. Kubernetes starts its pod elsewhere only once the old one is certainly gone.
const keeper = `apiVersion: apps/v1
kind: StatefulSet
metadata: {name: keeper}
spec:
  selector: {matchLabels: {app: keeper}}
  template:
    metadata: {labels: {app: keeper}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: keeper, image: %s, args: [pause]}]
`

func (d ward) open(ctx context.Context, w *world) error {
	if d.volume {
		w.CreateEtcdVolume()
	}
	if err := launch(d.masters, d.minions)(ctx, w); err != nil {
		return err
	}
	_, err := w.KubectlInput(ctx, fmt.Sprintf(keeper, w.Agnhost()), "apply", "-f", "-")
	return err
}

// whole returns an error unless the groups and the status have nothing left to do.
func (d ward) whole(ctx context.Context, w *world) error {
	if got := len(w.Machines()); got != d.masters+d.minions {
		return fmt.Errorf("there are %d machines", got)
	}
	_, err := w.Command(ctx, "status", w.Store())
	return errors.Join(err, w.inService(d.minions), agentsReady(w.Machines()), w.NodesReady(ctx, d.masters+d.minions))
}

// choose returns the machine of the StatefulSet, the leading master, or the only one.
func (d ward) choose(ctx context.Context, w *world) (*region.Machine, error) {
	id := w.of("master")[0].ID
	pods, err := w.ReadyPods(ctx, "app=keeper")
	switch {
	case len(pods) != 1:
		return nil, errors.Join(err, errors.New("the StatefulSet has no pod"))
	case d.group == "minion":
		id = pods[0].Spec.NodeName
	case d.masters > 1:
		id, err = w.leads()
	}
	if found := w.of(d.group, id); len(found) == 1 {
		return found[0], nil
	}
	return nil, errors.Join(err, fmt.Errorf("%s has no machine", id))
}

// suffer returns the step for one death.
func (d ward) suffer(name string) func(context.Context, *world) error {
	return func(ctx context.Context, w *world) error {
		c := &casualty{world: w, ward: d, death: deaths[name]}
		if err := w.Await(ctx, "a whole cluster", func(ctx context.Context) (err error) {
			c.victim, err = d.choose(ctx, w)
			return errors.Join(err, d.whole(ctx, w))
		}); err != nil {
			return err
		}

		clients := w.Clients()
		if d.group == "minion" {
			clients = w.Outsiders()
		}
		witnesses, err := witness.Start(ctx, clients)
		if err != nil {
			return err
		}
		defer witnesses.Stop()

		before, others := w.Cloud.Instances(), slices.DeleteFunc(w.Machines(), func(m *region.Machine) bool { return m == c.victim })
		if err := c.happen(ctx); err != nil {
			return err
		}
		if err := witnesses.Await(ctx); err != nil {
			return err
		}

		involved := slices.DeleteFunc(w.Cloud.Instances(), func(i *cloud.Instance) bool { return i.ID != c.victim.ID && slices.Contains(before, i) })
		for _, m := range others {
			if w.gone(m) == nil {
				return fmt.Errorf("%s was healthy, and is gone too", m.ID)
			}
		}
		return c.judge(d.name+"/"+name, witnesses.Stop(), involved)
	}
}
