package bulletin

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// Source is the part of a store that shows signs of life.
type Source interface {
	Get(ctx context.Context, key string) ([]byte, store.Version, error)
	Blobs(ctx context.Context, prefix string) ([]store.Blob, error)
}

// Sign is a node's newest bulletin, as evidence that the node lives.
type Sign struct {
	Bulletin
	At time.Time // by the store's clock; zero if there is no bulletin, or the node has withdrawn its trouble
}

// Holds reports whether the node was alive at a time of the store's clock.
func (s Sign) Holds(now time.Time) bool { return !s.At.IsZero() && now.Sub(s.At) <= s.Lasts() }

// Now returns the store's time of this server's last bulletin. That time stands still while the store refuses writes, so an outage does not
// make other bulletins look old.
func Now(ctx context.Context, from Source, self string) (time.Time, error) {
	found, err := from.Blobs(ctx, storekey.Bulletin(self))
	if err != nil {
		return time.Time{}, err
	}
	if len(found) == 0 {
		return time.Time{}, fmt.Errorf("%s: %w", storekey.Bulletin(self), store.ErrAbsent)
	}
	return found[0].Modified, nil
}

// LastSign returns an instance's bulletin as a server, or else its open trouble. now is a time of the store's clock.
func LastSign(ctx context.Context, from Source, instance string, now time.Time) (Sign, error) {
	found, err := from.Blobs(ctx, storekey.Bulletin(instance))
	if err == nil && len(found) == 0 {
		found, err = openTrouble(ctx, from, instance, now)
	}
	if err != nil || len(found) == 0 {
		return Sign{}, err
	}

	sign := Sign{At: found[0].Modified}
	if found[0].Size > maxSign {
		return sign, nil
	}
	data, _, err := from.Get(ctx, found[0].Key)
	if json.Unmarshal(data, &sign.Bulletin) != nil { // a damaged bulletin is a write too
		sign.Bulletin = Bulletin{}
	}
	return sign, err
}

// maxSign is the size in bytes of the largest bulletin that is read. Any minion can write a trouble. A real bulletin has about 10 KB.
const maxSign = 1 << 20

// openTrouble returns the instance's newest trouble, unless the instance has recovered since.
func openTrouble(ctx context.Context, from Source, instance string, now time.Time) ([]store.Blob, error) {
	days := []string{TroublePrefix(now)}
	if before := TroublePrefix(now.Add(-troubleLasts)); before != days[0] {
		days = append(days, before)
	}

	var newest store.Blob
	for _, day := range days {
		found, err := from.Blobs(ctx, day+instance+".")
		if err != nil {
			return nil, err
		}
		for _, blob := range found {
			if blob.Modified.After(newest.Modified) {
				newest = blob
			}
		}
	}

	if _, recovered := ParseTroubleKey(newest.Key); recovered || newest.Key == "" {
		return nil, nil
	}
	return []store.Blob{newest}, nil
}
