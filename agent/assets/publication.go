package assets

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"aead.dev/minisign"
)

// Publication identifies one published manifest.
type Publication struct {
	ID     string    `json:"id"`               // the SHA-256 of the manifest; empty for a store without one
	Serial int       `json:"serial,omitempty"` // its serial number; the first two releases wrote none
	Time   time.Time `json:"time,omitzero"`    // when it was published, if known; in UTC, to the second
}

// Short returns the first 12 digits of the ID, or "" if there is no ID.
func (p Publication) Short() string { return p.ID[:min(12, len(p.ID))] }

// String returns "7 (f35c734e67cb)", or "f35c734e67cb" for a publication without a serial.
func (p Publication) String() string {
	if p.Serial == 0 {
		return p.Short()
	}
	return fmt.Sprintf("%d (%s)", p.Serial, p.Short())
}

// Before reports whether p is known to be older than q. The serial alone does not decide: a manifest
// of the first two releases has none, and a rebuilt bucket starts again at 1. The time of such a publication is
// later or unknown, while an old manifest that was put back has an earlier time.
func (p Publication) Before(q Publication) bool {
	timesKnown := !p.Time.IsZero() && !q.Time.IsZero()
	return p.Serial < q.Serial && timesKnown && !p.Time.After(q.Time)
}

// Publication returns the publication whose objects the store serves.
func (s *Store) Publication() Publication { return s.publication }

// Publisher returns the version of rekindle that checked and published the files, or "" if the manifest does not say.
func (s *Store) Publisher() string {
	return s.Manifest().label.by
}

// identify returns the publication of the manifest m, which was parsed from data. A manifest without a
// serial gets the time of its signature, if that verifies under key. key may be nil.
func identify(m *Manifest, data, signature []byte, key *minisign.PublicKey) Publication {
	p := Publication{ID: sha256Of(data), Serial: m.label.serial, Time: m.label.time}
	if p.Serial == 0 && key != nil && minisign.Verify(*key, data, signature) {
		p.Time = signedAt(signature)
	}
	return p
}

// signedAt returns the timestamp in a signature's trusted comment, or the zero time if it has none.
func signedAt(signature []byte) time.Time {
	var parsed minisign.Signature
	if err := parsed.UnmarshalText(signature); err != nil {
		return time.Time{}
	}

	for field := range strings.FieldsSeq(parsed.TrustedComment) {
		digits, isTimestamp := strings.CutPrefix(field, "timestamp:")
		seconds, err := strconv.ParseUint(digits, 10, 37) // 37 bits end in the year 6325, which JSON can encode
		if isTimestamp && err == nil {
			return time.Unix(int64(seconds), 0).UTC()
		}
	}
	return time.Time{}
}
