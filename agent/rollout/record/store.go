package record

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	smithyhttp "github.com/aws/smithy-go/transport/http"

	"rekindle/agent/aws"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/agent/versions"
)

// IsOutage reports whether a request to the store has failed for a cause that passes. A denial or a damaged record does not.
func IsOutage(err error) bool {
	reason, _ := reasons.Of(aws.Explain(err))
	response, responded := errors.AsType[*smithyhttp.ResponseError](err)
	serverFails := responded && response.HTTPStatusCode() >= http.StatusInternalServerError
	return errors.Is(err, context.DeadlineExceeded) || reason == reasons.StoreUnreachable || serverFails
}

const recordVersion = 1

// Read returns the record, or an empty record if there is none. With versions.ErrDamaged the record is empty too, and the servers
// replace it.
func Read(ctx context.Context, records store.Records) (Record, error) {
	data, _, err := records.Get(ctx, storekey.Rollout)
	if err != nil && !errors.Is(err, store.ErrAbsent) {
		return Record{}, err
	}
	return load(ctx, records, data)
}

// load parses the record and adds what the servers run.
func load(ctx context.Context, records store.Records, data []byte) (Record, error) {
	runs, err := versions.Read(ctx, records)
	if err != nil && !errors.Is(err, versions.ErrDamaged) {
		return Record{}, err
	}

	r := Record{Running: runs}
	if data == nil {
		return r, nil
	}
	if err := json.Unmarshal(data, &r); err != nil {
		return Record{Running: runs}, fmt.Errorf("%s is %w: %w", storekey.Rollout, versions.ErrDamaged, err)
	}
	if r.Version > recordVersion {
		return Record{}, fmt.Errorf("%s has version %d: use a newer rekindle", storekey.Rollout, r.Version)
	}
	return r, nil
}

// Change updates the record by compare-and-swap, and returns the result. edit may be called several times.
func Change(ctx context.Context, records store.Records, edit func(Record) Record) (now Record, err error) {
	err = store.Change(ctx, records, storekey.Rollout, func(data []byte) ([]byte, error) {
		was, err := load(ctx, records, data)
		if err != nil && !errors.Is(err, versions.ErrDamaged) {
			return nil, err
		}

		now = edit(was)
		now.Version = recordVersion
		next, err := json.MarshalIndent(now, "", " ")
		if err != nil || slices.Equal(next, data) {
			return nil, err
		}
		return next, nil
	})
	return now, err
}

// SetPaused pauses or resumes roll-outs, and reports whether that changed anything.
func SetPaused(ctx context.Context, records store.Records, paused bool) (changed bool, err error) {
	_, err = Change(ctx, records, func(r Record) Record {
		changed = r.Paused.IsZero() == paused
		if !changed {
			return r
		}
		r.Paused = time.Time{}
		r.Revision++
		if paused {
			r.Paused = time.Now().UTC().Truncate(time.Second)
		}
		return r
	})
	return changed, err
}
