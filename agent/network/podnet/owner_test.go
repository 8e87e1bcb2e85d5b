package podnet

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// watched is a store that records requests and calls a hook before each one.
type watched struct {
	store.Records
	asked  []string
	before func(verb, key string) error
}

func (w *watched) Get(ctx context.Context, key string) ([]byte, store.Version, error) {
	w.asked = append(w.asked, "get "+key)
	if w.before != nil {
		if err := w.before("get", key); err != nil {
			return nil, "", err
		}
	}
	return w.Records.Get(ctx, key)
}

func (w *watched) Put(ctx context.Context, key string, data []byte, was store.Version) (store.Version, error) {
	w.asked = append(w.asked, "put "+key)
	if w.before != nil {
		if err := w.before("put", key); err != nil {
			return "", err
		}
	}
	return w.Records.Put(ctx, key, data, was)
}

func put(t *testing.T, records store.Records, key, text string) {
	t.Helper()
	if _, err := records.Put(t.Context(), key, []byte(text), ""); err != nil {
		t.Fatal(err)
	}
}

const (
	getRecord = "get " + storekey.Network
	getSeeds  = "get " + storekey.Seeds
	putRecord = "put " + storekey.Network
)

func TestOurs(t *testing.T) {
	for name, c := range map[string]struct {
		record, seeds string
		say, ours     bool
		asked         string
	}{
		"the first master":               {"", "", true, true, getRecord + ", " + getSeeds + ", " + putRecord},
		"a minion before it":             {"", "", false, true, getRecord + ", " + getSeeds},
		"a node of the new cluster":      {`{"owner":"rekindle"}`, "{}", false, true, getRecord},
		"a new master of an old cluster": {"", "{}", true, false, getRecord + ", " + getSeeds + ", " + putRecord},
		"a new minion of an old cluster": {"", "{}", false, false, getRecord + ", " + getSeeds + ", " + getRecord},
		"an old cluster, later":          {`{"owner":"cluster"}`, "{}", true, false, getRecord},
	} {
		t.Run(name, func(t *testing.T) {
			w := &watched{Records: store.NewDir(t.TempDir())}
			if c.record != "" {
				put(t, w.Records, storekey.Network, c.record)
			}
			if c.seeds != "" {
				put(t, w.Records, storekey.Seeds, c.seeds)
			}
			ours, err := Managed(t.Context(), w, c.say)
			if err != nil || ours != c.ours {
				t.Errorf("%t, %v", ours, err)
			}
			if got := strings.Join(w.asked, ", "); got != c.asked {
				t.Errorf("asked the store: %s\nwant: %s", got, c.asked)
			}
			if again, err := Managed(t.Context(), w, c.say); err != nil || again != ours {
				t.Errorf("the second time: %t, %v", again, err)
			}
		})
	}
}

// The first master writes the record and then the seeds between two reads by another node.
func TestOursWhileTheFirstMasterBoots(t *testing.T) {
	for name, say := range map[string]bool{"a minion": false, "another master": true} {
		t.Run(name, func(t *testing.T) {
			w := &watched{Records: store.NewDir(t.TempDir())}
			var once sync.Once
			w.before = func(_, key string) error {
				if key == storekey.Seeds {
					once.Do(func() { put(t, w.Records, storekey.Network, `{"owner":"rekindle"}`); put(t, w.Records, key, "{}") })
				}
				return nil
			}
			if ours, err := Managed(t.Context(), w, say); err != nil || !ours {
				t.Errorf("%t, %v", ours, err)
			}
		})
	}
}

// A store error is never mistaken for a new cluster.
func TestOursUnknown(t *testing.T) {
	denied := errors.New("403")
	for _, deny := range []string{getRecord, getSeeds, putRecord} {
		w := &watched{Records: store.NewDir(t.TempDir())}
		w.before = func(verb, key string) error {
			if verb+" "+key == deny {
				return denied
			}
			return nil
		}
		if ours, err := Managed(t.Context(), w, true); ours || !errors.Is(err, denied) {
			t.Errorf("%s refused: %t, %v", deny, ours, err)
		}
	}
	for _, text := range []string{"", "{}", `{"owner":"calico"}`} {
		records := store.NewDir(t.TempDir())
		put(t, records, storekey.Network, text)
		if ours, err := Managed(t.Context(), records, true); ours || err == nil || !strings.Contains(err.Error(), storekey.Network) {
			t.Errorf("%q: %t, %v", text, ours, err)
		}
	}
}
