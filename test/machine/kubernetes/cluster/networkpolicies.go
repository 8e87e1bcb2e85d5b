package cluster

import (
	"context"

	"rekindle/operator/directory/starter"
)

// networkPolicies adds what `rekindle init --with network-policy` writes to the assets, and its image.
func networkPolicies(ctx context.Context, o Options, trees []string) error {
	const name = "network-policy"
	if !o.NetworkPolicies {
		return nil
	}

	chosen, err := starter.Find([]string{name})
	if err != nil {
		return err
	}
	if _, err := starter.Add(o.assets(), o.Name, chosen); err != nil {
		return err
	}

	source := upstreams[name].images[0]
	source.Arch = o.foreign
	return source.write(ctx, o.image("kube-network-policies.tar"), trees)
}
