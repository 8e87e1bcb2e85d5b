package display

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"rekindle/agent/status"
	"rekindle/internal/human"
)

// States of package discovery/route53 that need no operator.
const (
	zoneReady   = "ready"
	zoneUnknown = "unknown"
)

// discovery prints the discovery section: one value per line, then a table of the proxy's backends.
func (p *printer) discovery(d *status.Discovery) {
	fmt.Fprintf(p, "\n%s\n", p.Paint("1", "DISCOVERY"))
	p.Fields(textColumns, func(line human.Field) {
		line("mode", d.Mode)
		line("mode", human.When(d.Error != "", "NOT AS CONFIGURED: "+d.Error))
		line("nodes", human.List(human.Count(d.Nodes, "node", "nodes"), masterCount(d.Masters), human.When(!d.Since.IsZero(), "for "+p.longAge(d.Since))))
		line("grants", human.When(len(d.Unconfirmed) > 0, "no master has confirmed the claims of "+strings.Join(d.Unconfirmed, ", ")))
		for _, n := range d.Names {
			line("names", n.Name+" is "+cmp.Or(strings.Join(n.Addresses, ", "), "nothing"))
		}
		if x := d.Proxy; x != nil {
			line("proxy", x.Listen+", "+human.Count(x.Open, "connection", "connections"))
			line("proxy", human.When(len(x.Backends) == 0, "NO API SERVER IS KNOWN"))
		}
		if r := d.Route53; d.GossipWithoutZone() {
			line("route 53", r.State+", no zone is known; gossip does not need one")
		} else if r != nil {
			p.route53(r, line)
		}
	})
	if d.Proxy != nil {
		p.backends(d.Proxy.Backends)
	}
}

func (p *printer) route53(r *status.Route53, line human.Field) {
	state, wrote := r.State, "written by this node "+p.longAge(r.Wrote)+" ago"
	wait := r.Next.Sub(p.now)
	switch {
	case r.State != zoneReady && r.State != zoneUnknown:
		state, wrote = strings.ToUpper(r.State), human.When(wait > 0, "next attempt in "+p.span(wait))
	case r.Wrote.IsZero():
		wrote = "nothing written by this node"
	}
	line("route 53", human.List(r.Zone, state, wrote))
	line("route 53", r.Error)
	line("route 53", formatHint(r.Hint))
	for _, foreign := range r.Foreign {
		line("route 53", "OWNED BY ANOTHER WRITER: "+foreign)
	}
	line("route 53", human.When(len(r.Held) > 0, "kept until a majority of the masters is seen: "+strings.Join(r.Held, ", ")))
}

func (p *printer) backends(backends []status.Backend) {
	if len(backends) == 0 {
		return
	}
	p.Table(func(w io.Writer) {
		fmt.Fprintln(w, "  API SERVER\tADDRESS\tSTATE\tCONNECTIONS")
		for _, b := range backends {
			state := human.OneLine(b.State)
			if !b.Usable() {
				state = strings.ToUpper(state)
			}
			fmt.Fprintf(w, "  %s\t%s\t%s\t%d\n", human.OneLine(b.Instance), human.OneLine(b.Address), state, b.Open)
		}
	})
}

// masterCount returns text such as "3 of them masters".
func masterCount(n int) string {
	if n == 0 {
		return "NO MASTER among them"
	}
	return human.Count(n, "of them a master", "of them masters")
}
