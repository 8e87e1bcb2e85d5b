package member

import (
	"context"
	"time"

	"rekindle/agent/store"
	"rekindle/agent/versions"
)

// wayBackLimit is how long the store may delay the start of a generation. It applies also while the agent stops.
const wayBackLimit = 10 * time.Second

// settleWayBack lets Kubernetes' version follow the data that a rollback has really restored.
func (m *Members) settleWayBack(records store.Records, restored string) {
	ctx, cancel := context.WithTimeout(context.Background(), wayBackLimit)
	defer cancel()
	if err := versions.SettleWayBack(ctx, records, restored); err != nil {
		m.Logger.Warn("cannot record the rollback; repeat it if Kubernetes is to go back a minor version", "error", err)
	}
}
