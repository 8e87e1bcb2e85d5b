package status

import (
	"cmp"
	"fmt"
	"io"
	"strings"
)

// discovery prints the discovery section: one value per line, then a table of the proxy's backends.
func (p *page) discovery(d *Discovery) {
	fmt.Fprintf(p, "\n%s\n", p.paint("1", "DISCOVERY"))
	p.fields(textColumns, func(line field) {
		line("mode", d.Mode)
		line("mode", when(d.Error != "", "NOT AS CONFIGURED: "+d.Error))
		line("nodes", list(count(d.Nodes, "node", "nodes"), ofMasters(d.Masters), when(!d.Since.IsZero(), "for "+p.longAge(d.Since))))
		for _, n := range d.Names {
			line("names", n.Name+" is "+cmp.Or(strings.Join(n.Addresses, ", "), "nothing"))
		}
		if x := d.Proxy; x != nil {
			line("proxy", x.Listen+", "+count(x.Open, "connection", "connections"))
			line("proxy", when(len(x.Backends) == 0, "NO API SERVER IS KNOWN"))
		}
		if r := d.Route53; r != nil && d.Mode == modeGossip && r.absent() {
			line("route 53", r.State+", no zone is known; gossip does without")
		} else if r != nil {
			p.route53(r, line)
		}
	})
	if d.Proxy != nil {
		p.backends(d.Proxy.Backends)
	}
}

func (p *page) route53(r *Route53, line field) {
	state, wrote := r.State, "written by this node "+p.longAge(r.Wrote)+" ago"
	wait := r.Next.Sub(p.now)
	switch {
	case r.State != zoneReady && r.State != zoneUnknown:
		state, wrote = strings.ToUpper(r.State), when(wait > 0, "tried again in "+p.span(wait))
	case r.Wrote.IsZero():
		wrote = "nothing written by this node"
	}
	line("route 53", list(r.Zone, state, wrote))
	line("route 53", r.Error)
	line("route 53", formatHint(r.Hint))
	for _, foreign := range r.Foreign {
		line("route 53", "NOT OURS: "+foreign)
	}
	line("route 53", when(len(r.Held) > 0, "kept until a majority of the masters is seen: "+strings.Join(r.Held, ", ")))
}

func (p *page) backends(backends []Backend) {
	if len(backends) == 0 {
		return
	}
	p.table(func(w io.Writer) {
		fmt.Fprintln(w, "  API SERVER\tADDRESS\tSTATE\tCONNECTIONS")
		for _, b := range backends {
			state := oneLine(b.State)
			if !b.usable() {
				state = strings.ToUpper(state)
			}
			fmt.Fprintf(w, "  %s\t%s\t%s\t%d\n", oneLine(b.Instance), oneLine(b.Address), state, b.Open)
		}
	})
}

// ofMasters returns text such as "3 of them masters".
func ofMasters(n int) string {
	if n == 0 {
		return "NO MASTER among them"
	}
	return count(n, "of them a master", "of them masters")
}

// count returns text such as "1 node" or "1,204 nodes".
func count(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return thousands(n) + " " + many
}

// thousands formats a non-negative n with separators: "1,204".
func thousands(n int) string {
	text := fmt.Sprint(n)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}
