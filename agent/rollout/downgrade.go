package rollout

import (
	"context"
	"fmt"
	"strings"

	"rekindle/agent/aws"
	"rekindle/agent/kube"
	"rekindle/agent/rollout/downgrade"
	"rekindle/agent/store"
	"rekindle/agent/versions"
)

// recordReadable raises the oldest version that can read the data, before the API server starts. A master without the permission to
// write starts anyway, as it does without its other records.
func recordReadable(ctx context.Context, records store.Store, running versions.Record, a Allowance) error {
	flag := strings.Join(a.Want.APIServerFlag(versions.MinCompatibility), ",")
	if running.ReadableAfter(a.Version, flag) == running.ReadableFrom || a.RunsUnknown != nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, reserveTimeout)
	defer cancel()
	err := versions.RecordReadable(ctx, records, a.Version, flag)
	if err != nil && !aws.Denied(err) {
		return fmt.Errorf("recording Kubernetes %s in the store: %w: check the route to the store", a.Version, err)
	}
	return nil
}

// CheckDowngrade returns an error if next takes the first master back to an earlier minor version, and that is not safe now.
func (r *Coordinator) CheckDowngrade(ctx context.Context, now, next Local) error {
	if !next.downgrades {
		return nil
	}
	client, err := r.Client(now.api(), kube.AdminConfig)
	if err != nil {
		return err
	}
	return downgrade.Check(ctx, client, downgrade.Master{Version: now.version, Plan: now.want}, downgrade.Master{Version: next.version, Plan: next.want})
}

// BeginDowngrade records the earlier version, which limits all kubelets, and then repeats CheckDowngrade. If the check fails, the end of
// the turn records the later version again.
func (r *Coordinator) BeginDowngrade(ctx context.Context, now, next Local) error {
	if !next.downgrades {
		return nil
	}
	recording, cancel := context.WithTimeout(ctx, reserveTimeout)
	defer cancel()
	if err := versions.BeginDowngrade(recording, next.records, next.instance, next.version); err != nil {
		return err
	}
	return r.CheckDowngrade(ctx, now, next)
}
