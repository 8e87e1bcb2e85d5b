package main

import (
	"cmp"
	"context"
	"time"

	"rekindle/agent/status/reasons"
	"rekindle/operator/doctor"
	"rekindle/operator/etcd/access"
)

// examineLoadTimeout bounds loading the node's configuration, which waits for a store that does not answer.
const examineLoadTimeout = 30 * time.Second

// examineNode checks this node. If it cannot load its configuration, that is the only finding.
func examineNode(ctx context.Context, options access.Options) ([]doctor.Finding, error) {
	loading, cancel := context.WithTimeout(ctx, examineLoadTimeout)
	defer cancel()
	loader := options.Loader()
	n, err := loader.Inspect(loading)
	if err != nil {
		_, remedy := reasons.Of(err)
		remedy = cmp.Or(remedy, "see what the node waits for: rekindle status")
		return []doctor.Finding{{Check: "configuration", State: doctor.Failed, Message: reasons.Message(err), Remedy: remedy}}, nil
	}
	return doctor.Node(ctx, loader.Host, doctor.SettingsOf(n)), nil
}
