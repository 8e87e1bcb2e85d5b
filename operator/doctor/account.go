package doctor

import (
	"context"
	"errors"
	"slices"

	"rekindle/agent/audit"
	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/node"
	"rekindle/agent/store"
)

// Account checks the bucket of a store in S3, and the cluster's instances and groups in the clients' region.
func Account(ctx context.Context, clients *aws.Clients, place string, records store.Records) []Finding {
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

	pools, fleet := checkFleet(ctx, clients, shared)
	pools = append(pools, pool{config: config.Resolve(shared).Readable})
	keys := publicKeys(pools)
	found = append(found, checkContents(ctx, records, audit.Auditor{Settings: audit.Settings{PublicKeys: keys}})...)

	b, _ := bucketOf(clients, "", place)
	return slices.Concat(found, runAll(ctx,
		check{"clock", b.checkClock},
		check{"conditional writes", func(ctx context.Context) []Finding { return checkConditionalWrites(ctx, records) }},
		check{"versioning", b.checkVersioning},
		check{"lifecycle rules", b.checkLifecycle},
		check{"private keys", func(ctx context.Context) []Finding { return b.checkPrivateKeys(ctx, privateKeysKey(pools)) }},
	), fleet)
}
