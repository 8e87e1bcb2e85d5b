package display

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"rekindle/agent/status"
	"rekindle/internal/human"
)

// Values from package discovery that this package interprets.
const (
	peerSuspect = "suspect"
	peerDead    = "dead"
	peerLeft    = "left"
	roleMaster  = "master"
)

// deadPeerWindow is how long dead peers are counted.
const deadPeerWindow = 10 * time.Minute

// PeersView selects which peers are printed, and how.
type PeersView struct {
	Roles, States []string // show only matching nodes; empty matches all
	Color         bool     // for terminals
	Width         int      // in columns; 0: no limit
}

// WritePeers writes a table of the nodes and a line of totals. If the table is too wide for the view, the least important columns are
// omitted and listed below it.
func WritePeers(w io.Writer, p *status.Peers, view PeersView) error {
	_, err := w.Write(peersText(p, view, time.Now()))
	return err
}

func peersText(p *status.Peers, view PeersView, now time.Time) []byte {
	out := &printer{Page: human.Page{Color: view.Color}, now: now}
	if p.Stale(now) {
		fmt.Fprintf(out, "%s  written %s (%s ago): the agent has stopped updating this list; see `rekindle status`\n\n",
			out.Paint("1;31", "STALE"), human.Time(p.Written), out.longAge(p.Written))
	}
	peers := p.Filter(view.Roles, view.States).Peers
	slices.SortStableFunc(peers, comparePeers)
	rows := out.peerTable(p.Self, peers)
	columns, hidden := fitColumns(rows, view.Width)
	for i, row := range rows {
		gone := i > 0 && isGone(peers[i-1])
		var line strings.Builder
		for n, c := range columns {
			cell := row[c.at]
			if n < len(columns)-1 {
				cell = fmt.Sprintf("%-*s  ", c.width, cell)
			}
			if c.colored && !gone {
				cell = out.Paint(peerColors[row[c.at]], cell)
			}
			line.WriteString(cell)
		}
		text := strings.TrimRight(line.String(), " ")
		switch {
		case i == 0:
			text = out.Paint("1", text)
		case gone:
			text = out.Paint("2", text)
		}
		fmt.Fprintln(out, text)
	}
	fmt.Fprintln(out)
	out.lines(peerTotals(p, len(peers), now), view.Width)
	if len(hidden) > 0 {
		out.lines("hidden to fit the terminal: "+strings.ToLower(strings.Join(hidden, ", ")), view.Width)
	}
	return out.Bytes()
}

// lines writes text in as many lines as it needs; a width of 0 is no limit.
func (p *printer) lines(text string, width int) {
	lines := []string{text}
	if width > 0 {
		lines = human.Wrap(text, float64(width), human.Runes)
	}
	fmt.Fprintln(p, strings.Join(lines, "\n"))
}

// comparePeers puts masters first, then orders by role and name. Dead and departed peers come last.
func comparePeers(a, b status.Peer) int {
	return cmp.Or(
		trueFirst(!isGone(a), !isGone(b)), trueFirst(a.Role == roleMaster, b.Role == roleMaster),
		cmp.Compare(a.Role, b.Role), cmp.Compare(peerName(a), peerName(b)), cmp.Compare(a.Instance, b.Instance),
	)
}

// trueFirst orders true before false.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

func isGone(p status.Peer) bool     { return p.State == peerDead || p.State == peerLeft }
func peerName(p status.Peer) string { return cmp.Or(p.Node, p.Instance) }

// peerTotals returns a line such as "1,204 nodes, 3 of them masters; 1 suspect; 2 dead in the last 10 minutes".
func peerTotals(p *status.Peers, shown int, now time.Time) string {
	live, masters := 0, 0
	states := map[string]int{}
	for _, peer := range p.Peers {
		if !isGone(peer) {
			live++
			if peer.API != "" {
				masters++
			}
		}
		if !isGone(peer) || now.Sub(peer.Since) <= deadPeerWindow {
			states[peer.State]++
		}
	}
	text := human.Count(live, "node", "nodes") + ", " + masterCount(masters)
	if n := states[peerSuspect]; n > 0 {
		text += "; " + human.Thousands(n) + " suspect"
	}
	var gone []string
	for _, state := range []string{peerDead, peerLeft} {
		if n := states[state]; n > 0 {
			gone = append(gone, human.Thousands(n)+" "+state)
		}
	}
	if len(gone) > 0 {
		text += "; " + strings.Join(gone, " and ") + " in the last 10 minutes"
	}
	if shown < len(p.Peers) {
		text += fmt.Sprintf(" (%s of %s shown)", human.Thousands(shown), human.Thousands(len(p.Peers)))
	}
	return text
}

// cellLimit bounds what another node can put into the table, in characters.
const cellLimit = 64

// noCell fills empty cells, so that they still count as fields for awk.
const noCell = "-"

// column is a column of the peer table.
type column struct {
	heading   string
	rank      int  // the highest rank is omitted first; 0 is never omitted
	colored   bool // cells are coloured with peerColors
	at, width int  // index in a row, and length of the longest cell
}

var peerColumns = []column{
	{heading: "INSTANCE"}, {heading: "NODE", rank: 5}, {heading: "ROLE"}, {heading: "ZONE", rank: 4}, {heading: "ADDRESS"},
	{heading: "STATE", colored: true}, {heading: "FOR", rank: 2}, {heading: "API", rank: 1, colored: true}, {heading: "ETCD", rank: 3, colored: true},
	{heading: "FOUND BY", rank: 6}, {heading: "PODS", rank: 7},
}

var peerColors = map[string]string{peerSuspect: "33", "healthy": "32", "starting": "33", "leaving": "33", "unhealthy": "31"}

// peerTable returns the headings and each peer's cells, in the order of peerColumns.
func (p *printer) peerTable(self string, peers []status.Peer) [][]string {
	rows := [][]string{nil}
	for _, c := range peerColumns {
		rows[0] = append(rows[0], c.heading)
	}
	// Show node names only if some differ from the instance IDs.
	named := slices.ContainsFunc(peers, func(peer status.Peer) bool { return peer.Node != "" && peer.Node != peer.Instance })
	for _, peer := range peers {
		found := strings.Trim(peer.Mode+", "+peer.Through, ", ")
		if peer.Instance == self {
			found = "this node"
		}
		pods := strings.Join(peer.Pods, ",") // dead nodes keep their networks
		if more := len(peer.Pods) - 1; more > 1 {
			pods = fmt.Sprintf("%s+%d", peer.Pods[0], more)
		}
		alive := !isGone(peer) // the last health report of a departed node is stale
		row := []string{
			peer.Instance, human.When(named, peer.Node), peer.Role, peer.Zone, strings.Join(peer.Addresses[:min(1, len(peer.Addresses))], ""),
			peer.State, human.When(!peer.Since.IsZero(), p.longAge(peer.Since)), human.When(alive, peer.API), human.When(alive, peer.Etcd), found, pods,
		}
		for i, cell := range row {
			row[i] = cmp.Or(human.Shorten(human.OneLine(cell), cellLimit, "…"), noCell)
		}
		rows = append(rows, row)
	}
	return rows
}

// fitColumns returns the non-empty columns that fit into width, and the headings of those that do not fit.
func fitColumns(rows [][]string, width int) (columns []column, hidden []string) {
	for at, c := range peerColumns {
		hasValues := c.rank == 0
		for i, row := range rows {
			c.at, c.width = at, max(c.width, utf8.RuneCountInString(row[at]))
			hasValues = hasValues || i > 0 && row[at] != noCell
		}
		if hasValues {
			columns = append(columns, c)
		}
	}
	for {
		needed, last := -2, 0
		for i, c := range columns {
			needed += c.width + 2
			if c.rank > columns[last].rank {
				last = i
			}
		}
		if width <= 0 || needed <= width || columns[last].rank == 0 {
			return columns, hidden
		}
		hidden = append(hidden, columns[last].heading)
		columns = slices.Delete(columns, last, last+1)
	}
}
