package status

import (
	"slices"
	"time"

	"rekindle/agent/status/reasons"
)

// Authority is a cluster CA that the node trusts. Masters also sign with it.
type Authority struct {
	Name string `json:"name"` // `kubernetes`, `etcd`, `front-proxy` or `service-account`
	// Fingerprint is the hex SHA-256 of the signing certificate (DER) or, for `service-account`, of the public key (PKIX);
	// the same on every node.
	Fingerprint string    `json:"fingerprint"`
	NotAfter    time.Time `json:"notAfter,omitzero"` // when it expires; absent for `service-account`
	Rotating    bool      `json:"rotating"`          // a rotation is under way, so two certificates are trusted
}

// The values of Certificate.By.
const (
	BySelf = "self" // a master signs its own certificates
	ByJoin = "join" // a master signed it for this node
)

// Certificate is one of the plan's certificates on disk.
type Certificate struct {
	Path       string    `json:"path"`       // the certificate's file, or the kubeconfig that embeds it
	CommonName string    `json:"commonName"` // the identity that it certifies
	Authority  string    `json:"authority"`  // the CA that signed it
	NotAfter   time.Time `json:"notAfter"`   // when it expires
	RenewAfter time.Time `json:"renewAfter"` // when renewal is due; the agent then tries at every resync
	By         string    `json:"by"`         // `self` if the node signed it, `join` if it asked a master
}

// JoinServer holds the statistics of a master's join server since the agent started.
type JoinServer struct {
	Listen  string         `json:"listen"`               // address and port; empty while it does not serve
	Granted int            `json:"granted"`              // requests granted since the agent started
	Refused map[string]int `json:"refused"`              // requests refused since then, by reason
	Last    Refusal        `json:"lastRefusal,omitzero"` // the last request that was refused; absent before the first
}

// Refusal is a request that the join server did not grant.
type Refusal struct {
	Reason   string    `json:"reason"`   // why; see docs/reference/join-refusals.md
	Instance string    `json:"instance"` // the instance that the caller claimed to be
	At       time.Time `json:"at"`       // when it was refused
}

// SetAuthorities replaces the list of authorities.
func (r *Recorder) SetAuthorities(authorities []Authority) {
	r.update(func(s *Status) { s.Authorities = slices.Clone(authorities) })
}

// SetCertificates replaces the list of certificates.
func (r *Recorder) SetCertificates(certificates []Certificate) {
	r.update(func(s *Status) { s.Certificates = slices.Clone(certificates) })
}

// JoinGranted is agent/join's reason for a request that was granted; all others are refusals.
const JoinGranted = "Granted"

// JoinServing records that the join server is listening, and clears its warning.
func (r *Recorder) JoinServing(listen string) {
	r.update(func(s *Status) { s.joinServer().Listen = listen })
	r.Resolve(reasons.JoinNotServed)
}

// JoinOff records that the join server is not serving, and warns about err. A nil err means that the node is not meant to run one.
func (r *Recorder) JoinOff(err error) {
	r.update(func(s *Status) {
		if err != nil {
			s.joinServer().Listen = ""
		} else {
			s.Join = nil
		}
	})
	r.warnOrResolve(reasons.JoinNotServed, err)
}

// Joined counts a join request by the reason in its response. instance is the ID that the caller claimed.
func (r *Recorder) Joined(reason, instance string) {
	instance = sanitize(instance, instanceIDLimit)
	r.update(func(s *Status) {
		server := s.joinServer()
		if reason == JoinGranted {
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
