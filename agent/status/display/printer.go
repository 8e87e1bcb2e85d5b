package display

import (
	"fmt"
	"time"

	"rekindle/internal/human"
)

// printer puts a node's status on a page, with ages as of now.
type printer struct {
	human.Page
	now time.Time
}

func (p *printer) age(since time.Time) string { return p.span(p.now.Sub(since)) }

// span formats a duration to the second. More precision would be out of date before it is read.
func (p *printer) span(d time.Duration) string {
	if d = d.Round(time.Second); d < time.Minute {
		return fmt.Sprintf("%d s", max(d, 0)/time.Second)
	}
	return human.Duration(d)
}

// longAge formats an age that may span days.
func (p *printer) longAge(since time.Time) string { return p.days(p.now.Sub(since)) }

// days is like span, but formats two days or more in days.
func (p *printer) days(d time.Duration) string {
	const day = 24 * time.Hour
	if d < 2*day {
		return p.span(d)
	}
	return fmt.Sprintf("%d days", d/day)
}

// formatHint formats a hint for a table.
func formatHint(hint string) string { return human.When(hint != "", "what to do: "+hint) }
