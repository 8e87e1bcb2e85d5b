//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/status"
	"rekindle/test/fake/cloud"
	"rekindle/test/machine/region"
	"rekindle/test/storm/witness"
)

// death is a way in which a machine fails.
type death struct {
	cause    func(context.Context, *casualty) error
	survives bool // the same machine comes back
	lossless bool // no write is lost even with one master
	person   bool // somebody has to type what the status prints
}

var deaths = map[string]death{
	"terminated":         {cause: terminate},
	"stopped":            {cause: stop, lossless: true},
	"hangs-check-fails":  {cause: hang(region.Hang{CheckFails: true})},
	"hangs-reset-cures":  {cause: hang(region.Hang{ResetCures: true}), survives: true, lossless: true},
	"hangs-on-ebs":       {cause: hang(region.Hang{EBSFails: true})},
	"hangs-for-good":     {cause: hang(region.Hang{})},
	"hangs-in-each-boot": {cause: hangInEachBoot},
	"disk-fails":         {cause: failDisk},
	"etcd-incurable":     {cause: blockEtcd},
	"bad-host":           {cause: hang(region.Hang{CheckFails: true, BadHost: true}), person: true},
}

func terminate(_ context.Context, c *casualty) error {
	c.Cloud.Terminate(c.victim.ID)
	c.Cloud.Settle()
	return nil
}

// stop has EC2's whole delays. With a tenth of them, EC2 would say `stopped` while the machine still shuts down.
func stop(_ context.Context, c *casualty) error {
	c.Cloud.SetDelays(cloud.Typical)
	return c.Cloud.Stop(c.victim.ID)
}

func hang(how region.Hang) func(context.Context, *casualty) error {
	return func(_ context.Context, c *casualty) error { return c.Hang(c.victim.ID, how) }
}

// staller holds each later boot up once the network may start, before the agent and etcd do.
const staller = `set -e
until [ -e /var/lib/rekindle/guard-consent.json ]; do sleep 1; done
cat >/etc/systemd/system/staller.service <<EOF
[Unit]
After=network-pre.target
Before=rekindle.service etcd-main.service kubelet.service
[Service]
Type=oneshot
ExecStart=sh -c 'touch /run/stalled; exec sleep infinity'
[Install]
WantedBy=multi-user.target
EOF
systemctl enable staller.service
sync`

// hangInEachBoot makes a machine hang, and after its reset hang again before its agent has started. EC2's checks pass throughout.
func hangInEachBoot(ctx context.Context, c *casualty) error {
	if _, err := c.victim.Run(ctx, "sh", "-c", staller); err != nil {
		return err
	}

	c.died = time.Now()
	if err := c.Hang(c.victim.ID, region.Hang{ResetCures: true}); err != nil {
		return err
	}
	if err := c.Await(ctx, "the second hang", func(ctx context.Context) error {
		if c.victim.Hung() {
			c.readStatus(ctx)
			return errors.New("it has not been reset")
		}
		if err := c.victim.Up(); err != nil {
			return err
		}
		_, err := c.victim.Run(ctx, "test", "-e", "/run/stalled")
		return err
	}); err != nil {
		return err
	}
	return c.Hang(c.victim.ID, region.Hang{ResetCures: true})
}

// failDisk makes the disks of the agent and of etcd read-only, and ends etcd as its next write would.
func failDisk(ctx context.Context, c *casualty) error {
	err := ruin(ctx, c.victim, "/var/lib/rekindle")
	if err == nil && c.group == "master" {
		err = ruin(ctx, c.victim, "/var/lib/etcd/main")
		_, unended := c.victim.Run(ctx, "pkill", "-KILL", "-x", "etcd")
		err = errors.Join(err, unended)
	}
	return err
}

// blocker drops the packets for etcd's clients and its health checks, also after a reboot.
const blocker = `set -e
cat >/etc/systemd/system/blocker.service <<EOF
[Unit]
Before=kubelet.service rekindle.service
[Service]
Type=oneshot
ExecStart=iptables -I INPUT -p tcp -m multiport --dports 2379,2391 -j DROP
[Install]
WantedBy=multi-user.target
EOF
systemctl enable --now blocker.service`

func blockEtcd(ctx context.Context, c *casualty) error {
	_, err := c.victim.Run(ctx, "sh", "-c", blocker)
	return err
}

// casualty is one death in a ward.
type casualty struct {
	*world
	ward
	death

	victim *region.Machine

	pod              corev1.Pod // of the StatefulSet, before
	died, back, told time.Time  // told is when the status first named the victim
	votes            time.Time  // when the successor of one of several masters became a voter
	status           string     // as last printed
	typed            bool
}

// happen causes the death, and waits until the cluster has healed. It reads the status meanwhile, as an operator would.
func (c *casualty) happen(ctx context.Context) error {
	pods, err := c.ReadyPods(ctx, "app=keeper")
	if len(pods) != 1 {
		return errors.Join(err, errors.New("the StatefulSet has no pod"))
	}
	c.pod, c.died = pods[0], time.Now()
	if err := c.cause(ctx, c); err != nil {
		return err
	}

	var read time.Time
	err = c.Await(ctx, "the healing", func(ctx context.Context) error {
		if time.Since(read) > 5*time.Second {
			read = time.Now()
			c.readStatus(ctx)
		}
		return c.healed(ctx)
	})
	c.back = time.Now()
	c.Cloud.SetDelays(c.Groups.CloudDelays())
	if c.victim.Impairment().BadHost { // AWS's support ends it at last
		c.Cloud.Impair(c.victim.ID, cloud.Impairment{})
	}
	return err
}

var (
	printedRemedy = regexp.MustCompile(`(?m)rekindle (etcd recover .*--yes)|kubectl (taint node .*)`)
	numbers       = regexp.MustCompile(`[0-9]+|\s+`)
)

// readStatus logs the top of the status when that changes, and types the command that it prints.
func (c *casualty) readStatus(ctx context.Context) {
	said, unhealthy := c.Command(ctx, "status", c.Store())
	top, _, _ := strings.Cut(said, "\netcd ")
	if shape := numbers.ReplaceAllString(top, ""); shape != c.status {
		c.status = shape
		c.Logf("after %s: %s", time.Since(c.died).Round(time.Second), top)
	}
	if unhealthy != nil && c.told.IsZero() && strings.Contains(said, c.victim.ID) {
		c.told = time.Now()
	}

	if remedy := printedRemedy.FindStringSubmatch(said); remedy != nil && !c.typed {
		c.typed = true
		run := c.Command
		if remedy[2] != "" {
			run = c.Kubectl
		}
		said, err := run(ctx, strings.Fields(remedy[1]+remedy[2])...)
		c.Logf("%s: %v\n%s", remedy[0], err, said)
	}
}

// healed returns nil once the API, the third master or the StatefulSet's pod is back.
func (c *casualty) healed(ctx context.Context) error {
	if c.survives {
		s, err := c.victim.Status()
		if c.victim.Hung() || err != nil || s.Boot.Started.Before(c.died) {
			return errors.Join(err, errors.New("it has not booted again"))
		}
	}

	if c.group == "minion" {
		pods, err := c.ReadyPods(ctx, "app=keeper")
		if len(pods) != 1 || pods[0].UID == c.pod.UID && pods[0].Status.ContainerStatuses[0].RestartCount == c.pod.Status.ContainerStatuses[0].RestartCount {
			return errors.Join(err, errors.New("the StatefulSet has no new pod"))
		}
		return nil
	}

	masters := slices.DeleteFunc(c.of("master"), func(m *region.Machine) bool { return m == c.victim && !c.survives })
	if len(masters) < c.masters {
		return errors.New("there is no successor")
	}
	if c.masters > 1 && !c.survives && c.votes.IsZero() && !slices.ContainsFunc(masters, hasNoVote) {
		c.votes = time.Now()
	}
	if c.masters > 1 && c.person { // the successor joins by itself, as a fourth member
		return errors.Join(agentsReady(masters), hasNoMember(masters[0], c.victim.ID))
	}
	if c.masters > 1 {
		return agentsReady(masters)
	}
	if err := masters[0].Up(); err != nil {
		return err
	}
	_, err := c.Kubectl(ctx, "get", "statefulset/keeper", "--request-timeout=1s")
	if s, unread := masters[0].Status(); err == nil && (unread != nil || len(s.Etcd) == 0) {
		return errors.New("the old master still answers")
	}
	return err
}

// hasNoVote reports whether a master's status does not list it as a voter.
func hasNoVote(master *region.Machine) bool {
	s, err := master.Status()
	votes := func(m status.EtcdMember) bool { return m.Instance == master.ID && !m.Learner }
	return err != nil || len(s.Etcd) == 0 || !slices.ContainsFunc(s.Etcd[0].Members, votes)
}

// hasNoMember returns an error while a master counts an instance among etcd's members.
func hasNoMember(master *region.Machine, instance string) error {
	s, err := master.Status()
	if err != nil {
		return err
	}
	for _, e := range s.Etcd {
		if slices.ContainsFunc(e.Members, func(m status.EtcdMember) bool { return m.Instance == instance }) {
			return errors.New(instance + " is still a member")
		}
	}
	return nil
}

// judge prints the figures, and returns an error for a broken promise.
func (c *casualty) judge(name string, seen witness.Testimony, involved []*cloud.Instance) error {
	total, lost := c.back.Sub(c.died), lostWrites(seen)
	figure := func(what string, value float64, unit string) {
		fmt.Printf("heal/%s/%s %.0f %s\n", name, what, value, unit)
	}
	figure("back", total.Seconds(), "s")
	figure("our-part", (total - c.Cloud.Delayed(c.died, c.back, involved...)).Seconds(), "s")
	if !c.votes.IsZero() {
		figure("our-part-until-it-votes", (c.votes.Sub(c.died) - c.Cloud.Delayed(c.died, c.votes, involved...)).Seconds(), "s")
	}
	figure("longest-wait-for-a-write", longestWait(seen).Seconds(), "s")
	figure("lost", float64(lost), "writes")
	figure("person", map[bool]float64{true: 1}[c.typed], "commands")
	if !c.told.IsZero() {
		figure("named-by-status", c.told.Sub(c.died).Seconds(), "s")
	}

	var errs []error
	if c.typed != c.person {
		errs = append(errs, fmt.Errorf("a person was needed: got %t, want %t", c.typed, c.person))
	}
	if isThere := c.gone(c.victim) != nil; c.survives && !isThere {
		errs = append(errs, errors.New("the machine was replaced, although a reset cures it"))
	}

	var restores []witness.Restore
	if c.group == "master" && c.masters == 1 && !c.volume && !c.lossless {
		restores = append(restores, witness.Restore{Span: witness.Span{From: c.died, To: seen.To}, Keeps: c.died.Add(-mayLose)})
	}
	seen.Gaps = slices.DeleteFunc(seen.Gaps, func(witness.Observation) bool { return len(restores) > 0 })
	return errors.Join(append(errs, seen.Consistent(restores...))...)
}

// mayLose is how old the writes may be that the only master takes with it: two deltas, and time for a busy host.
const mayLose = 6 * time.Second

// lostWrites counts the acknowledged writes that a later read does not show.
func lostWrites(seen witness.Testimony) (lost int) {
	for _, write := range seen.History {
		misses := func(read witness.Operation) bool {
			return read.Wrote == witness.Value{} && read.From.After(write.To) && read.Found.Number < write.Wrote.Number
		}
		if write.Acknowledged && slices.ContainsFunc(seen.History, misses) {
			lost++
		}
	}
	return lost
}

// longestWait returns the longest time in which no write was acknowledged.
func longestWait(seen witness.Testimony) (longest time.Duration) {
	last := seen.From
	for _, op := range seen.History {
		if op.Acknowledged && op.Wrote != (witness.Value{}) && op.To.After(last) {
			longest, last = max(longest, op.To.Sub(last)), op.To
		}
	}
	return longest
}
