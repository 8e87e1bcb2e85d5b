package status

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"rekindle/agent/reasons"
)

// Authority is a cluster CA that the node trusts. Masters also sign with it.
type Authority struct {
	Name string `json:"name"`
	// Fingerprint is the hex SHA-256 of the signing certificate (DER) or, for service-account, of the public key (PKIX).
	Fingerprint string    `json:"fingerprint"`
	NotAfter    time.Time `json:"notAfter,omitzero"` // zero for a key pair, which does not expire
	Rotating    bool      `json:"rotating"`          // two signers are trusted: the old one's certificates are being replaced
}

// The values of Certificate.By.
const (
	BySelf = "self" // a master signs its own certificates
	ByJoin = "join" // a master signed it for this node
)

// Certificate is one of the plan's certificates on disk.
type Certificate struct {
	Path       string    `json:"path"`
	CommonName string    `json:"commonName"`
	Authority  string    `json:"authority"`
	NotAfter   time.Time `json:"notAfter"`
	RenewAfter time.Time `json:"renewAfter"` // from then on every resync tries to replace it
	By         string    `json:"by"`         // BySelf or ByJoin
}

// JoinServer holds the statistics of a master's join server since the agent started.
type JoinServer struct {
	Listen  string         `json:"listen"` // address and port; empty while it does not serve
	Granted int            `json:"granted"`
	Refused map[string]int `json:"refused"` // by reason
	Last    Refusal        `json:"lastRefusal,omitzero"`
}

// Refusal is a request that the join server did not grant.
type Refusal struct {
	Reason   string    `json:"reason"`
	Instance string    `json:"instance"` // the instance that the caller claimed to be
	At       time.Time `json:"at"`
}

// SetAuthorities replaces the list of authorities.
func (b *Recorder) SetAuthorities(authorities []Authority) {
	b.update(func(s *Status) { s.Authorities = slices.Clone(authorities) })
}

// SetCertificates replaces the list of certificates.
func (b *Recorder) SetCertificates(certificates []Certificate) {
	b.update(func(s *Status) { s.Certificates = slices.Clone(certificates) })
}

// joinGranted is agent/join's reason for a request that was granted; all others are refusals.
const joinGranted = "Granted"

// JoinServing records that the join server is listening, and clears its warning.
func (b *Recorder) JoinServing(listen string) {
	b.update(func(s *Status) { s.joinServer().Listen = listen })
	b.Resolve(reasons.JoinOff)
}

// JoinOff records that the join server is not serving, and warns about err. A nil err means that the node is not meant to run one.
func (b *Recorder) JoinOff(err error) {
	b.update(func(s *Status) {
		if err != nil {
			s.joinServer().Listen = ""
		} else {
			s.Join = nil
		}
	})
	b.warnOrResolve(reasons.JoinOff, err)
}

// Joined counts a join request by the reason in its response. instance is the ID that the caller claimed.
func (b *Recorder) Joined(reason, instance string) {
	instance = sanitize(instance, instanceShown)
	b.update(func(s *Status) {
		server := s.joinServer()
		if reason == joinGranted {
			server.Granted++
			return
		}
		server.Refused[reason]++
		server.Last = Refusal{Reason: reason, Instance: instance, At: time.Now()}
	})
}

func (s *Status) joinServer() *JoinServer {
	if s.Join == nil {
		s.Join = &JoinServer{Refused: map[string]int{}}
	}
	return s.Join
}

// fingerprintShown is the number of fingerprint characters to print, enough to distinguish two CAs.
const fingerprintShown = 16

// summary returns a line such as "etcd 9f86d081884c7d65, until 2036-03-11".
func (a Authority) summary() string {
	text := a.Name + " " + a.Fingerprint[:min(len(a.Fingerprint), fingerprintShown)]
	return list(text, when(!a.NotAfter.IsZero(), "until "+a.NotAfter.UTC().Format(time.DateOnly)), when(a.Rotating, "ROTATING"))
}

// certificateSummary returns the number of certificates and the first to expire: "12, the first expires in 19 days: /etc/...".
func certificateSummary(certificates []Certificate, p *page) string {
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
	first := slices.MinFunc(certificates, func(a, b Certificate) int {
		return cmp.Or(a.NotAfter.Compare(b.NotAfter), cmp.Compare(a.Path, b.Path))
	})
	ends := "the first expires in " + p.days(first.NotAfter.Sub(p.now))
	if !first.NotAfter.After(p.now) {
		ends = "the first " + p.longAge(first.NotAfter) + " ago"
	}
	return list(fmt.Sprint(len(certificates)), when(expired > 0, fmt.Sprintf("%d EXPIRED", expired)),
		when(due > 0, fmt.Sprintf("%d due for renewal", due)), ends+": "+first.Path)
}

// summary returns a line such as "[::]:3988, 2000 granted, 3 refused, the last 12 s ago: Replayed, i-0abc12de34f567890".
func (j *JoinServer) summary(p *page) string {
	if j == nil {
		return ""
	}
	refused := 0
	for _, n := range j.Refused {
		refused += n
	}
	last := when(!j.Last.At.IsZero(), list("the last "+p.age(j.Last.At)+" ago: "+j.Last.Reason, j.Last.Instance))
	return list(cmp.Or(j.Listen, "NOT SERVING"), fmt.Sprintf("%d granted", j.Granted), fmt.Sprintf("%d refused", refused), last)
}
