package podidentity

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/node/peer"
)

// scriptedMaster answers without a network, so tests can run in virtual time.
type scriptedMaster struct {
	refusal  *Refusal
	silent   bool
	requests int
}

func (m *scriptedMaster) RoundTrip(r *http.Request) (*http.Response, error) {
	if m.requests++; m.silent {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	respond(w, &Credentials{Expiration: time.Now().Add(time.Hour)}, m.refusal)
	return w.Result(), nil
}

func (m *scriptedMaster) server() *Server {
	return NewServer(func(context.Context) ([]string, error) { return []string{"master:3988"}, nil },
		func() (*http.Client, error) { return &http.Client{Transport: m}, nil }, slog.New(slog.DiscardHandler))
}

// A pod keeps its credentials through an outage until they expire, and loses them when a master refuses.
func TestRefresh(t *testing.T) {
	for name, c := range map[string]struct {
		master      scriptedMaster
		after, left time.Duration // left is 0 for a refusal
	}{
		"cached":             {scriptedMaster{}, 30 * time.Minute, 30 * time.Minute},
		"replaced":           {scriptedMaster{}, 45 * time.Minute, time.Hour},
		"masters are silent": {scriptedMaster{silent: true}, 45 * time.Minute, 15*time.Minute - refreshWait},
		"STS is away":        {scriptedMaster{refusal: refuse("Unavailable", "STS")}, 45 * time.Minute, 15 * time.Minute},
		"expired":            {scriptedMaster{silent: true}, 61 * time.Minute, 0},
		"the role is gone":   {scriptedMaster{refusal: refuse("NoRole", "gone")}, 45 * time.Minute, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			master := &scriptedMaster{}
			s := master.server()
			if _, refusal := s.lookup(t.Context(), "pod", "token"); refusal != nil {
				t.Fatal(refusal)
			}
			*master = c.master
			time.Sleep(c.after)
			got, refusal := s.lookup(t.Context(), "pod", "token")
			if (refusal != nil) != (c.left == 0) || got != nil && time.Until(got.Expiration) != c.left {
				t.Errorf("%s: %+v, %v", name, got, refusal)
			}
			time.Sleep(time.Minute) // the request to a silent master ends
		})
	}
}

// A pod that retries in a tight loop reaches the masters a bounded number of times, and does not hold up other pods.
func TestRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		master := &scriptedMaster{refusal: refuse("BadToken", "expired")}
		s := master.server()
		var last *Refusal
		for i := range 1000 {
			_, last = s.lookup(t.Context(), "loop", strconv.Itoa(i))
		}
		if master.requests != requestBurst || last.Code != "TooManyRequests" {
			t.Errorf("%d requests, then %v", master.requests, last)
		}
		master.refusal = nil
		if _, refusal := s.lookup(t.Context(), "other", "token"); refusal != nil {
			t.Error(refusal)
		}
	})
}

func TestLiveMasters(t *testing.T) {
	known := func(address string, port int, state peer.State) peer.Status {
		return peer.Status{State: state, Peer: peer.Peer{APIPort: port, Addresses: []netip.Addr{netip.MustParseAddr(address)}}}
	}
	peers := []peer.Status{known("192.0.2.1", 6443, peer.Dead), known("2001:db8::2", 6443, peer.Alive), known("192.0.2.3", 0, peer.Alive)}
	if got := liveMasters(peers, 3988); !slices.Equal(got, []string{"[2001:db8::2]:3988"}) {
		t.Error(got)
	}
}
