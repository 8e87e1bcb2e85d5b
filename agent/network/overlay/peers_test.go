package overlay

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"rekindle/agent/node/peer"
)

// seen returns n as gossip reports it.
func seen(n Node, state peer.State) peer.Status {
	return peer.Status{State: state, Since: start, Mode: "gossip", Peer: peer.Peer{Instance: n.Instance,
		Addresses: n.Addresses, Pods: n.Pods, PodsSince: n.Since, Routed: n.Routed}}
}

func TestLearn(t *testing.T) {
	self := seen(node(1), peer.Alive)
	self.Mode = "self"
	other := seen(node(9), peer.Alive)
	silent := func(n *Node) { n.Pods = nil }
	replaced := with(node(4), func(n *Node) { n.Addresses = node(2).Addresses })
	successor := seen(replaced, peer.Alive)
	successor.Since = start.Add(time.Minute)
	seed := seen(with(replaced, func(n *Node) { n.Instance = "10.0.0.2" }), peer.Alive)
	seed.Mode = "seeds"
	for name, test := range map[string]struct {
		known []Node
		seen  []peer.Status
		after time.Duration
		want  []Node
	}{
		"new":                             {nil, []peer.Status{self, seen(node(2), peer.Alive)}, 0, []Node{node(2)}},
		"of an agent that says nothing":   {nil, []peer.Status{self, seen(with(node(2), silent), peer.Alive)}, 0, nil},
		"whose agent starts again":        {[]Node{node(2)}, []peer.Status{self, seen(with(node(2), silent), peer.Alive)}, 0, []Node{node(2)}},
		"dead":                            {[]Node{node(2)}, []peer.Status{self, other, seen(node(2), peer.Dead)}, 0, []Node{node(2), node(9)}},
		"dead before it was known":        {nil, []peer.Status{self, seen(node(2), peer.Dead)}, 0, []Node{node(2)}},
		"not seen for six days":           {[]Node{node(2)}, []peer.Status{self, other}, 6 * 24 * time.Hour, []Node{node(2), at(node(9), 6*24*time.Hour)}},
		"not seen for eight days":         {[]Node{node(2)}, []peer.Status{self, other}, 8 * 24 * time.Hour, []Node{at(node(9), 8*24*time.Hour)}},
		"nobody is seen for eight days":   {[]Node{node(2)}, []peer.Status{self}, 8 * 24 * time.Hour, []Node{node(2)}},
		"left":                            {[]Node{node(2)}, []peer.Status{self, seen(node(2), peer.Left)}, 0, nil},
		"another network now":             {[]Node{node(2)}, []peer.Status{self, seen(node(2, "10.244.7.0/24"), peer.Alive)}, 0, []Node{node(2, "10.244.7.0/24")}},
		"another instance at its address": {[]Node{node(2)}, []peer.Status{self, successor, seen(node(2), peer.Dead)}, 0, []Node{replaced}},
		"the same, before it is dead":     {[]Node{node(2)}, []peer.Status{self, seen(node(2), peer.Alive), successor}, 0, []Node{replaced}},
		"a seed at its address":           {[]Node{node(2)}, []peer.Status{self, seed}, 0, []Node{node(2)}},
	} {
		got := Learn(test.known, "i-1", test.seen, start.Add(test.after))
		if diff := cmp.Diff(test.want, got, byValue); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func at(n Node, after time.Duration) Node {
	n.Seen = start.Add(after).Truncate(time.Hour)
	return n
}

func TestRecord(t *testing.T) {
	want := Record{Cluster: "prod", Self: node(1), Others: []Node{node(2), node(3)}}
	data, err := want.Encode()
	if err != nil {
		t.Fatal(err)
	}
	got, err := ParseRecord(data, "prod", start)
	if diff := cmp.Diff(want, got, byValue); err != nil || diff != "" {
		t.Errorf("%v\n%s", err, diff)
	}
	// A machine that was off for a month gets an hour to hear from its peers before it forgets them.
	later := start.AddDate(0, 1, 0)
	if got, err = ParseRecord(data, "prod", later); err != nil {
		t.Fatal(err)
	}
	nine := []peer.Status{seen(node(1), peer.Alive), seen(node(9), peer.Alive)}
	if left := Learn(got.Others, "i-1", nine, later.Add(59*time.Minute)); len(left) != 3 {
		t.Errorf("after 59 minutes: %v", left)
	}
	if left := Learn(got.Others, "i-1", nine, later.Add(61*time.Minute)); len(left) != 1 {
		t.Errorf("after 61 minutes: %v", left)
	}
	for content, want := range map[string]string{
		`{`:                 "unexpected end",
		`{"cluster":"dev"}`: `belongs to cluster "dev"`,
		`{"cluster":"prod","others":[{"instance":"i-2"}]}`:                                               `"i-2" has no instance or no address`,
		`{"cluster":"prod","others":[{"instance":"i-2","addresses":["10.0.0.2"],"pods":["0.0.0.0/0"]}]}`: "node i-2: pod network 0.0.0.0/0",
	} {
		if _, err := ParseRecord([]byte(content), "prod", start); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", content, err, want)
		}
	}
}
