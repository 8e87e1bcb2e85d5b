package storm

import (
	"context"
	"slices"

	"rekindle/test/fake/vpc"
)

// action makes an event happen. It returns when the event is over: a fault is mended, or a command has succeeded.
type action func(context.Context, *storm, *Happening) error

type kind struct {
	name string
	do   action

	cards     int  // how often it is in the deck; 0 means once
	picks     int  // how many different picks it has; 0 means usualPicks
	planned   bool // no client may notice it
	publishes bool
	rollsBack bool
	destroys  bool // it cuts a master's power, which costs the writes that the store does not have
	ends      bool // it ends masters in order
	deadline  bool // that end cannot wait for the store
	delays    bool // it may keep writes from the store
	mutes     bool // it may also keep a master from ending in order
	flickers  bool // it may interrupt a service any number of times

	needsStore bool // its result depends on what the store has got
	undealt    bool // it only accompanies other events
}

const usualPicks = 60

func (k kind) delaysStoring() bool { return k.delays || k.mutes || k.destroys }

func kinds() []kind {
	return []kind{
		{name: "terminate-minion", do: terminate(minions, 1), cards: 2},
		{name: "terminate-master", do: terminate(masters, 1), cards: 3, destroys: true},
		{name: "terminate-two-masters", do: terminate(masters, 2), destroys: true},
		{name: "terminate-all-masters", do: terminate(masters, 9), destroys: true, needsStore: true},
		{name: "stop-minion", do: stop(minions)},
		{name: "stop-master", do: stop(masters), mutes: true},
		{name: "freeze-minion", do: freeze(minions)},
		{name: "freeze-master", do: freeze(masters), mutes: true},
		{name: "reboot-minion", do: reboot(minions)},
		{name: "spot-minion", do: interrupt(minions)},
		{name: "spot-master", do: interrupt(masters), ends: true, deadline: true},
		{name: "kill-agent", do: killAgent, mutes: true},
		{name: stuckLeader, do: stickLeader, mutes: true, undealt: true},
		{name: "cut-zone", do: cutZone, mutes: true},
		{name: "one-way-link", do: link(vpc.Link{Cut: true}), delays: true, flickers: true},
		{name: "lossy-link", do: link(vpc.Link{Loss: 0.2}), delays: true, flickers: true},
		{name: "s3-trouble", do: troubleS3, cards: 2, delays: true},
		{name: "ec2-trouble", do: trouble("ec2")},
		{name: "sts-trouble", do: trouble("sts")},
		{name: "kms-trouble", do: trouble("kms"), flickers: true},
		{name: "full-disk", do: fillDisk, mutes: true, flickers: true},
		{name: "clock-jump", do: jumpClock, delays: true, flickers: true},
		{name: "closed-webhook", do: closeWebhook, flickers: true},
		{name: "released-ami", do: releasedAMI, destroys: true},
		{name: "bad-ami-masters", do: refreshToBadAMI(masters), cards: 2, destroys: true},
		{name: "bad-ami-minions", do: refreshToBadAMI(minions)},

		{name: "hang-minion", do: hang(minions)},
		{name: "hang-master", do: hang(masters), destroys: true, mutes: true},
		{name: "watchdog-minion", do: hangUntilReset(minions)},
		{name: "watchdog-master", do: hangUntilReset(masters), mutes: true},
		{name: "abandon-minion", do: stopForGood(minions)},
		{name: "abandon-master", do: stopForGood(masters), destroys: true, mutes: true},
		{name: "slow-end-minion", do: endSlowly(minions)},
		{name: "slow-end-master", do: endSlowly(masters), destroys: true},
		{name: "bad-host-master", do: badHost, destroys: true},

		{name: "publish-bad-flag", do: publishBad("kubernetes.apiServer.extraArgs.max-requests-inflight", "many"), publishes: true},
		{name: "publish-bad-kubelet", do: publishBad("roles.minion.kubelet.extraArgs.no-such-flag", "x"), publishes: true},
		{name: "publish-bad-runtime", do: publishBad("containerd", missingRuntime), publishes: true},
		{name: "publish-drawn", do: publishDrawn, cards: 12, picks: 1_000_000, publishes: true},
		{name: "publish-refused-addon", do: publishRefusedAddon, publishes: true},
		{name: "publish-file", do: publishFile, cards: 4, picks: 1_000_000, publishes: true, mutes: true},
		{name: "rollback", do: rollBack, rollsBack: true},
		{name: "rollback-to-time", do: rollBackToTime, rollsBack: true, needsStore: true},
		{name: "masters-to-zero", do: resize(masters, 0), ends: true, needsStore: true},
		{name: "masters-to-one", do: resize(masters, 1), ends: true},

		{name: "publish-etcd", do: publishFlag("etcd.extraArgs.snapshot-count", 20000), planned: true, publishes: true},
		{name: "publish-apiserver", do: publishFlag("kubernetes.apiServer.extraArgs.audit-log-maxage", 40), planned: true, publishes: true},
		{name: "publish-kubelet", do: publishFlag("kubelet.extraArgs.max-pods", 50), planned: true, publishes: true},
		{name: "publish-issuer", do: publishIssuer, planned: true, publishes: true},
		{name: "pause", do: pause, planned: true},
		{name: "upgrade", do: upgrade, planned: true, publishes: true},
		{name: "refresh-masters", do: refresh(masters), planned: true, ends: true},
		{name: "refresh-minions", do: refresh(minions), planned: true},
		{name: "masters-to-five", do: resize(masters, 5), planned: true, ends: true},
		{name: "pool-from-zero", do: resize(pool, 1), planned: true},
		{name: "reboot-master", do: reboot(masters), planned: true},
		{name: "rotate-authority", do: rotateAuthority, cards: 3, planned: true},
		{name: "rotate-gossip-key", do: rotateGossipKey, planned: true},
		{name: "rotate-secrets-key", do: rotateSecretsKey, planned: true, publishes: true},
		{name: "rotate-signing-key", do: rotateSigningKey, planned: true, publishes: true},
		{name: "undelete", do: undelete, planned: true},
		{name: "prune", do: prune, planned: true},
	}
}

// kindOf returns the zero kind for an unknown name.
func kindOf(e Event) kind {
	all := kinds()
	if i := slices.IndexFunc(all, func(k kind) bool { return k.name == e.Kind }); i >= 0 {
		return all[i]
	}
	return kind{}
}
