package doctor

import (
	"context"
	"errors"
	"slices"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/node"
	"rekindle/agent/rollout/storecheck"
	"rekindle/agent/store"
)

// Account checks the bucket of a store in S3, and the cluster's instances and groups in the clients' region.
func Account(ctx context.Context, clients *aws.Clients, place string, records store.Store) []Finding {
	var shared config.Layer
	found := runAll(ctx, check{"store", func(ctx context.Context) []Finding {
		data, _, err := records.Get(ctx, node.ClusterFile)
		shared = config.Layer{Name: node.ClusterFile, Data: data}
		switch {
		case errors.Is(err, store.ErrAbsent):
			return problem(Failed, "check the store's name, or run `rekindle publish`", "%s has no cluster.yaml", place)
		case err != nil:
			return fromError(Failed, err)
		}
		return passed("%s is readable", place)
	}})
	if Has(found, Failed) {
		return found
	}

	b, _ := bucketOf(clients, "", place)
	pools, fleet := checkFleet(ctx, clients, records, shared)
	if original := originalOf(ctx, place, records); original != "" && len(pools) == 0 {
		b.standby = true
		standby := func(ctx context.Context) []Finding { return checkStandby(ctx, clients, records, shared, original) }
		fleet = slices.DeleteFunc(fleet, func(f Finding) bool { return f.Check == "instances" })
		fleet = append(fleet, runAll(ctx, check{"standby", standby})...)
	}
	pools = append(pools, pool{config: config.Resolve(shared).Readable})
	keys := publicKeys(pools)
	found = append(found, checkContents(ctx, records, storecheck.Auditor{Settings: storecheck.Settings{PublicKeys: keys}})...)

	return slices.Concat(found, runAll(ctx,
		check{"clock", b.checkClock},
		check{"conditional writes", func(ctx context.Context) []Finding { return checkConditionalWrites(ctx, records) }},
		check{"versioning", b.checkVersioning},
		check{"lifecycle rules", b.checkLifecycle},
		check{"private keys", func(ctx context.Context) []Finding { return b.checkPrivateKeys(ctx, privateKeysKey(pools)) }},
	), fleet)
}

// Room checks that the clients' region can take a first cluster with nodes of a type. It needs no store.
func Room(ctx context.Context, clients *aws.Clients, instanceType string) []Finding {
	offered := check{"instance type", func(ctx context.Context) []Finding { return checkInstanceType(ctx, clients, instanceType) }}
	addresses := check{"quotas", func(ctx context.Context) []Finding { return checkAddresses(ctx, clients) }}
	return slices.Compact(runAll(ctx, append(roomChecks(clients), addresses, offered)...))
}

// roomChecks returns the checks for what keeps groups from launching their first instances.
func roomChecks(clients *aws.Clients) []check {
	return []check{
		{"disk key", func(ctx context.Context) []Finding { return checkDiskKey(ctx, clients) }},
		{"quotas", func(ctx context.Context) []Finding { return checkVCPUs(ctx, clients, nil) }},
	}
}
