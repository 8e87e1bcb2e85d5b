package display

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"rekindle/agent/status"
	"rekindle/agent/status/statustest"
)

// tinyPeers returns a single minion that is named after its instance.
func tinyPeers() *status.Peers {
	self := status.Peer{Instance: "i-0abc12de34f567890", Node: "i-0abc12de34f567890", Role: "minion", Addresses: []string{"10.0.1.5"}, State: "alive", Mode: "seeds"}
	return &status.Peers{Version: status.PeersVersion, Written: statustest.At(3600), Self: self.Instance, Peers: []status.Peer{self}}
}

func TestPeersTextGolden(t *testing.T) {
	now := statustest.BootStart.Add(2 * time.Hour)
	for name, view := range map[string]PeersView{
		"wide": {}, "100": {Width: 100}, "80": {Width: 80}, "40": {Width: 40}, "colour": {Color: true},
		"minions": {Roles: []string{"minion"}, States: []string{"alive"}}, "nobody": {Roles: []string{"nobody"}},
	} {
		text := peersText(statustest.FullPeers(), view, now)
		statustest.Golden(t, "peers-"+name+".txt", text, *update)
		if strings.Contains(string(text), "\x1b[2J") {
			t.Errorf("%s: what a node says of itself reaches the terminal", name)
		}
		if view.Width < 80 {
			continue
		}
		for line := range strings.Lines(string(text)) {
			if utf8.RuneCountInString(line) > view.Width+1 {
				t.Errorf("%s: longer than the terminal is wide: %s", name, line)
			}
		}
	}
	statustest.Golden(t, "peers-stale.txt", peersText(tinyPeers(), PeersView{}, now), *update)
	statustest.Golden(t, "peers-none.txt", peersText(&status.Peers{Written: now}, PeersView{}, now), *update)
}

// Columns stay aligned, whichever ones are dropped for a narrow terminal.
func TestPeersStayAligned(t *testing.T) {
	p := statustest.FullPeers()
	for len(p.Peers) < 3000 {
		p.Peers = append(p.Peers, p.Peers[:9]...)
	}
	for _, width := range []int{0, 80, 120} {
		head, rest, _ := strings.Cut(string(peersText(p, PeersView{Width: width}, statustest.At(7200))), "\n")
		state := strings.Index(head, "STATE")
		rows, _, _ := strings.Cut(rest, "\n\n")
		lines := strings.Split(rows, "\n")
		if len(lines) != len(p.Peers) {
			t.Fatalf("%d lines for %d nodes", len(lines), len(p.Peers))
		}
		for _, line := range lines {
			word, _, _ := strings.Cut(line[state:], " ")
			if line[state-1] != ' ' || !strings.Contains(" alive suspect dead left ", " "+word+" ") {
				t.Fatalf("at %d columns, %q is where the state is to be:\n%s\n%s", width, word, head, line)
			}
		}
	}
}

// For any file content, the page has one line per node and no control characters.
func FuzzPeers(f *testing.F) {
	seed, err := json.Marshal(statustest.FullPeers())
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seed)
	f.Add([]byte(`{"version":1,"peers":[{"instance":"\u202e\n\u0007","addresses":null,"since":"0001-01-01T00:00:00Z"}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		p := new(status.Peers)
		if json.Unmarshal(data, p) != nil {
			return
		}
		p.Written = statustest.BootStart
		text := string(peersText(p, PeersView{Width: 80}, statustest.BootStart))
		for _, r := range text {
			if r != '\n' && (r < ' ' || r == 0x7f || r == 0x202e) {
				t.Fatalf("%q", text)
			}
		}
		table, _, _ := strings.Cut(text, "\n\n")
		if got := strings.Count(table, "\n"); got != len(p.Peers) {
			t.Fatalf("%d lines for %d nodes: %q", got, len(p.Peers), text)
		}
	})
}
