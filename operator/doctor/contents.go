package doctor

import (
	"context"
	"slices"
	"time"

	"rekindle/agent/rollout/storecheck"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/internal/human"
)

// contentsTimeout bounds the check of the store's contents, which makes a request for each object.
const contentsTimeout = time.Minute

// checkContents checks that the store has all that new nodes need.
func checkContents(ctx context.Context, records store.Records, auditor storecheck.Auditor) []Finding {
	auditor.Store = storecheck.TargetOf(records)
	if auditor.Store == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, contentsTimeout)
	defer cancel()
	report := auditor.Check(ctx)

	var found []Finding
	for _, fault := range report.Summary() {
		found = append(found, problem(Failed, reasons.StoreIncomplete.Hint(), "%s", fault)...)
	}
	if report.Unknown != nil {
		found = append(found, fromError(Unknown, report.Unknown)...)
	}
	return named("contents", orPassed(found, "new nodes can read %s of %s%s",
		human.Count(report.Objects, "object", "objects"), human.Count(report.Publications, "publication", "publications"),
		human.When(len(auditor.PublicKeys) > 0, ", and verify the signatures")))
}

// publicKeys returns the keys that the pools trust.
func publicKeys(pools []pool) (keys []string) {
	for _, p := range pools {
		if key := p.config.Assets.PublicKey; key != "" && !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	return keys
}
