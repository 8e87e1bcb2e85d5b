package display

import (
	"fmt"
	"io"
	"slices"

	"rekindle/agent/status"
	"rekindle/internal/human"
)

// addonSummary returns a line such as "12 objects applied, 1 failed", or "" if this node applies no add-ons.
func addonSummary(s *status.Status) string {
	if len(s.Addons) == 0 {
		return ""
	}
	held, waiting, suspended := 0, 0, 0
	for _, a := range s.Addons {
		if a.State == status.AddonHeld {
			held++
		}
		if a.State == status.AddonWaiting {
			waiting++
		}
		if a.State == status.AddonSuspended {
			suspended++
		}
	}
	applied, failed := s.AddonObjects()
	return human.List(fmt.Sprintf("%d objects applied", applied), human.When(failed > 0, fmt.Sprintf("%d failed", failed)),
		human.When(waiting > 0, fmt.Sprintf("%d files wait for a Helm hook, another file or new pods", waiting)),
		human.When(suspended > 0, fmt.Sprintf("%d files suspended", suspended)),
		human.When(held > 0, fmt.Sprintf("%d files held because they are older than the cluster's add-ons", held)))
}

// failedAddons prints the errors of failed add-ons, which include file and line.
func (p *printer) failedAddons(s *status.Status) {
	failed := slices.DeleteFunc(slices.Clone(s.Addons), func(a status.Addon) bool { return a.Error == "" })
	p.Section("ADD-ONS THAT FAILED", len(failed), func(w io.Writer) {
		for _, a := range failed {
			fmt.Fprintf(w, "  %s\n", human.OneLine(a.Error))
		}
	})
}
