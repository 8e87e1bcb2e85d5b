package display

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"rekindle/agent/status"
	"rekindle/internal/human"
)

// fingerprintShown is the number of fingerprint characters to print, enough to distinguish two CAs.
const fingerprintShown = 16

// authoritySummary returns a line such as "etcd 9f86d081884c7d65, until 2036-03-11".
func authoritySummary(a status.Authority) string {
	text := a.Name + " " + a.Fingerprint[:min(len(a.Fingerprint), fingerprintShown)]
	return human.List(text, human.When(!a.NotAfter.IsZero(), "until "+a.NotAfter.UTC().Format(time.DateOnly)), human.When(a.Rotating, "ROTATING"))
}

// certificateSummary returns the number of certificates and the first to expire: "12, the first expires in 19 days: /etc/...".
func (p *printer) certificateSummary(certificates []status.Certificate) string {
	if len(certificates) == 0 {
		return ""
	}
	due, expired := 0, 0
	for _, c := range certificates {
		switch {
		case !c.NotAfter.After(p.now):
			expired++
		case !c.RenewAfter.After(p.now):
			due++
		}
	}
	first := slices.MinFunc(certificates, func(a, b status.Certificate) int {
		return cmp.Or(a.NotAfter.Compare(b.NotAfter), cmp.Compare(a.Path, b.Path))
	})
	ends := "the first expires in " + p.days(first.NotAfter.Sub(p.now))
	if !first.NotAfter.After(p.now) {
		ends = "the first " + p.longAge(first.NotAfter) + " ago"
	}
	return human.List(fmt.Sprint(len(certificates)), human.When(expired > 0, fmt.Sprintf("%d EXPIRED", expired)),
		human.When(due > 0, fmt.Sprintf("%d due for renewal", due)), ends+": "+first.Path)
}

// joinSummary returns a line such as "[::]:3988, 2000 granted, 3 refused, the last 12 s ago: Replayed, i-0abc12de34f567890".
func (p *printer) joinSummary(j *status.JoinServer) string {
	if j == nil {
		return ""
	}
	refused := 0
	for _, n := range j.Refused {
		refused += n
	}
	last := human.When(!j.Last.At.IsZero(), human.List("the last "+p.age(j.Last.At)+" ago: "+j.Last.Reason, j.Last.Instance))
	return human.List(cmp.Or(j.Listen, "NOT SERVING"), fmt.Sprintf("%d granted", j.Granted), fmt.Sprintf("%d refused", refused), last)
}
