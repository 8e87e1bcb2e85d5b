package pki

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"rekindle/agent/status/reasons"
	"rekindle/agent/store/storekey"
)

// recordVersion is the format that this agent reads and writes.
const recordVersion = 1

// MaxGenerations bounds what a record may hold: a rotation has two.
const MaxGenerations = maxCertificates

// Record is the stored form of an authority, under pki/private/. It is only updated by compare-and-swap.
type Record struct {
	Version int       `json:"version"`
	Name    string    `json:"name"`
	Cluster string    `json:"cluster"`
	Created time.Time `json:"created"`
	Writer  Writer    `json:"holder"`
	// Rotation is nil unless a rotation is in progress.
	Rotation *Rotation `json:"rotation,omitempty"`
	// Generations holds all trusted generations. The first one signs.
	Generations []Generation `json:"generations"`
	// Retired holds the fingerprints of the last maxRetired generations dropped by rotations. A master that was down during a rotation
	// uses them to distinguish a rotated authority from another cluster's.
	Retired []string `json:"retired,omitempty"`
	// Sealed holds the encrypted private keys. If it is set, no generation has a Key.
	Sealed *Sealed `json:"sealed,omitempty"`
}

// maxRetired bounds Retired.
const maxRetired = 16

// Writer identifies the record's last writer. The nonce lets a writer recognise its own write after a retry.
type Writer struct {
	Instance string `json:"instance"`
	Nonce    string `json:"nonce"`
}

// Generation is one certificate with its key, or one key pair of ServiceAccount.
type Generation struct {
	Certificate string  `json:"certificate,omitempty"` // PEM; CAs only
	PublicKey   string  `json:"publicKey,omitempty"`   // PEM; ServiceAccount only
	Key         KeyText `json:"key,omitempty"`         // empty if sealed, or if the generation is only trusted
}

// KeyText is a PEM private key that is redacted when printed.
type KeyText string

// Format implements fmt.Formatter: no verb shows the key.
func (k KeyText) Format(w fmt.State, _ rune) { _, _ = io.WriteString(w, "[private key]") }

// BundleKey returns the store key of an authority's trust bundle: certificates, or public keys for ServiceAccount.
func BundleKey(name string) string {
	if name == ServiceAccount {
		return storekey.Public + name + ".pub"
	}
	return storekey.Public + name + ".crt"
}

// newRecord returns the initial record for an authority.
func newRecord(cluster, instance string, a *Authority, now time.Time) (*Record, error) {
	r := &Record{
		Version: recordVersion, Name: a.Name, Cluster: cluster, Created: now.UTC().Truncate(time.Second),
		Writer: Writer{Instance: instance, Nonce: nonce()},
	}
	for _, certificate := range a.Certificates {
		r.Generations = append(r.Generations, Generation{Certificate: string(encodeCertificate(certificate))})
	}
	for _, key := range a.Keys {
		r.Generations = append(r.Generations, Generation{PublicKey: string(encodePublicKey(key))})
	}
	private, err := a.KeyPEM()
	if err != nil {
		return nil, err
	}
	r.Generations[0].Key = KeyText(private)
	return r, nil
}

// parseRecord parses an authority's record. An invalid record is an error and is never treated as absent. An empty cluster matches any.
func parseRecord(data []byte, cluster, name string) (*Record, error) {
	r, err := decodeRecord(data)
	if err == nil {
		err = r.checkOwner(cluster, name)
	}
	if err == nil {
		err = reasons.Fail(reasons.PKIBlocked, "restore an older version of the object, or `rekindle pki import` the "+
			"CA after moving the object away", r.validate())
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", storekey.Authority(name), err)
	}
	return r, nil
}

func decodeRecord(data []byte) (*Record, error) {
	var head struct {
		Version int `json:"version"`
	}
	err := json.Unmarshal(data, &head)
	if err == nil && head.Version != recordVersion {
		return nil, reasons.Fail(reasons.PKIBlocked, "use the version of the agent that wrote it, or a newer one",
			fmt.Errorf("a record of version %d; this agent knows %d", head.Version, recordVersion))
	}
	r := new(Record)
	if err == nil {
		strict := json.NewDecoder(bytes.NewReader(data))
		strict.DisallowUnknownFields() // the next write would drop unknown fields
		err = strict.Decode(r)
	}
	if err != nil {
		// Omit err, because a syntax error could quote a key.
		return nil, reasons.Fail(reasons.PKIBlocked, "restore an older version of the object",
			errors.New("not a CA record: invalid JSON or unknown fields"))
	}
	return r, nil
}

// checkOwner rejects a record that was copied from another cluster or authority.
func (r *Record) checkOwner(cluster, name string) error {
	if cluster != "" && r.Cluster != cluster {
		return reasons.Fail(reasons.PKIBlocked, "give every cluster a store of its own, or correct `cluster`",
			fmt.Errorf("found the record of cluster %q in the store of %q", r.Cluster, cluster))
	}
	if r.Name != name {
		return reasons.Fail(reasons.PKIBlocked, "restore an older version of the object",
			fmt.Errorf("found the record of CA %q", r.Name))
	}
	return nil
}

func (r *Record) validate() error {
	if err := validateName(r.Name); err != nil {
		return err
	}
	switch {
	case r.Writer.Nonce == "":
		return errors.New("it has no holder")
	case len(r.Generations) == 0 || len(r.Generations) > MaxGenerations:
		return fmt.Errorf("%d generations: want 1 to %d", len(r.Generations), MaxGenerations)
	}
	for i, g := range r.Generations {
		if g.Key != "" && r.Sealed != nil {
			return errors.New("it is sealed but also has a plaintext private key")
		}
		if _, err := r.generation(i); err != nil {
			return fmt.Errorf("generation %d: %w", i, err)
		}
	}
	if r.Generations[0].Key == "" && r.Sealed == nil {
		return errors.New("the first generation has no private key")
	}
	return r.Rotation.validate(r)
}

// generation returns generation i as a validated, standalone authority.
func (r *Record) generation(i int) (*Authority, error) {
	g := r.Generations[i]
	a := &Authority{Name: r.Name}
	bundle := g.Certificate
	if r.Name == ServiceAccount {
		bundle = g.PublicKey
	}
	err := a.parseBundle([]byte(bundle))
	switch {
	case err != nil:
		return nil, err
	case len(a.Keys)+len(a.Certificates) != 1:
		return nil, errors.New("more than one certificate or key")
	}
	if g.Key != "" {
		if a.Key, err = ParseKey([]byte(g.Key)); err != nil {
			return nil, err
		}
	}
	return a, a.validate()
}

// Authority returns the record's authority. It has no key if the record is sealed.
func (r *Record) Authority() (*Authority, error) {
	a := &Authority{Name: r.Name, Retired: slices.Clone(r.Retired)}
	for i := range r.Generations {
		one, err := r.generation(i)
		if err != nil {
			return nil, fmt.Errorf("CA %s: generation %d: %w", r.Name, i, err)
		}
		a.Certificates = append(a.Certificates, one.Certificates...)
		a.Keys = append(a.Keys, one.Keys...)
		if i == 0 {
			a.Key = one.Key
		}
	}
	return a, nil
}

func (r *Record) encode() ([]byte, error) {
	data, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("CA %s: record: %w", r.Name, err)
	}
	return append(data, '\n'), nil
}

// clone returns a copy that can be modified independently.
func (r *Record) clone() *Record {
	c := *r
	c.Generations, c.Retired = slices.Clone(r.Generations), slices.Clone(r.Retired)
	if r.Rotation != nil {
		rotation := *r.Rotation
		c.Rotation = &rotation
	}
	return &c
}

func nonce() string {
	raw := make([]byte, 16)
	_, _ = rand.Read(raw) // never fails: crypto/rand aborts the process instead
	return hex.EncodeToString(raw)
}
