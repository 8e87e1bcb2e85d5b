package main

import (
	"context"
	"time"

	"rekindle/test/bench/simulated"
	"rekindle/test/fake/cloud"
	"rekindle/test/lab/node"
	"rekindle/test/lab/region"
)

const (
	store = "s3://rekindle-bench/fleet"
	hook  = "up"
	// bootLimit is the timeout for one call to boot.
	bootLimit = 3 * time.Minute
)

// The Auto Scaling groups of the small cluster. Only one of the two minion groups has a launch hook.
const (
	masters = "master"
	minions = "minion"
	hooked  = "minion-hooked"
)

// groups maps each group to its size.
var groups = map[string]int{masters: 3, minions: 2, hooked: 2}

// calls counts one node's requests by service.
type calls map[string]int

// small boots a small cluster of real agents and returns each node's AWS request counts, by group. Counting starts at launch and continues
// for watch after the group's last node is ready.
func small(ctx context.Context, binary string, watch time.Duration) (asked map[string][]calls, err error) {
	err = simulated.Run(ctx, simulated.Options{Binary: binary, Store: store}, func(r *region.Region) error {
		asked, err = countCalls(ctx, r, watch)
		return err
	})
	return asked, err
}

func countCalls(ctx context.Context, r *region.Region, watch time.Duration) (map[string][]calls, error) {
	asked := map[string][]calls{}
	for _, names := range [][]string{{masters}, {minions, hooked}} { // count masters first: their lookups of joining minions are not part of their boot
		if err := boot(ctx, r, names); err != nil {
			return nil, err
		}
		select {
		case <-time.After(watch):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		for _, name := range names {
			for _, n := range r.Members(name) {
				asked[name] = append(asked[name], r.Cloud.ServiceCounts(n.ID))
			}
		}
	}
	return asked, nil
}

// boot launches groups, and returns when all their nodes are ready.
func boot(ctx context.Context, r *region.Region, names []string) error {
	ctx, cancel := context.WithTimeout(ctx, bootLimit)
	defer cancel()
	for _, name := range names {
		if err := r.Cloud.CreateGroup(group(name, groups[name])); err != nil {
			return err
		}
	}
	for _, name := range names {
		members, err := r.AwaitMembers(ctx, name, groups[name])
		if err != nil {
			return err
		}
		if err := node.AllReady(ctx, members); err != nil {
			return err
		}
	}
	return nil
}

// group returns the spec of a group whose instances expose their tags in IMDS, as in examples/aws.
func group(name string, size int) cloud.GroupSpec {
	role, profile, userData := minions, region.NodeProfile, "store: "+store+"\n"
	if name == masters {
		role, profile = masters, region.MasterProfile
	}
	spec := cloud.GroupSpec{Name: name, Desired: size, Tags: map[string]string{"rekindle:role": role, "rekindle:cluster": "demo"}}
	if name != minions {
		spec.Hooks = []cloud.Hook{{Name: hook, Transition: cloud.Launching, Heartbeat: 10 * time.Minute}}
		userData += "lifecycle: {launchHook: " + hook + "}\n"
	}
	spec.Template = cloud.InstanceSpec{Type: "m5.large", Role: profile, UserData: []byte(userData), Metadata: cloud.MetadataOptions{Tags: true}}
	return spec
}
