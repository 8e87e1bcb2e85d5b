package member

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/status/progress"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

const (
	// successorWithin is how long restarts wait for the successor of a member that has left. More delays the roll-outs of a cluster
	// that was shrunk to two members; less costs the quorum during a restart if the successor is slow.
	successorWithin = 10 * time.Minute
	// restartEndsWithin is how long a member that leaves waits for another one's restart. The removal needs the rest of its time.
	restartEndsWithin = 3 * time.Minute
)

// departures says when each instance began to leave etcd.
type departures map[string]time.Time

// parseDepartures returns the departures whose successors are still awaited. A damaged record has none.
func parseDepartures(data []byte) departures {
	var all departures
	if json.Unmarshal(data, &all) != nil || all == nil {
		return departures{}
	}
	maps.DeleteFunc(all, func(_ string, at time.Time) bool { return time.Since(at).Abs() > successorWithin })
	return all
}

func readDepartures(ctx context.Context, records store.Records) (departures, error) {
	data, _, err := records.Get(ctx, storekey.Departures)
	if errors.Is(err, store.ErrAbsent) || aws.Denied(err) { // a narrow policy must not stop restarts
		err = nil
	}
	return parseDepartures(data), err
}

// recordDeparture records that an instance leaves. Every later holder of the restart lock sees that in CheckQuorum.
func recordDeparture(ctx context.Context, records store.Records, instance string) error {
	return store.Change(ctx, records, storekey.Departures, func(data []byte) ([]byte, error) {
		all := parseDepartures(data)
		all[instance] = time.Now().UTC().Truncate(time.Second)
		return json.Marshal(all)
	})
}

// awaitRestart waits for the end of a restart that is under way.
func awaitRestart(ctx context.Context, records store.Records, instance string, logger *slog.Logger) error {
	defer progress.Waiting(ctx, "etcd: leave", "other members to end their restarts")()
	release, _, err := store.NewLock(records, storekey.RestartLock, instance, logger).Acquire(ctx)
	if err != nil {
		return err
	}
	return release(ctx)
}
