package gossip

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/memberlist"
)

// memberlist's wire format, from its security.go, label.go and net.go:
//
//	packet: label header, sealed message               associated data: the label
//	stream: label header, 10, length (4 bytes), sealed associated data: 10, length, label
//	sealed: 1, nonce (12 bytes), ciphertext, tag (16 bytes)
const (
	labelByte     = 244
	streamByte    = 10 // an encrypted stream
	sealVersion   = 1
	nonceSize     = 12
	tagSize       = 16
	sealOverhead  = 1 + nonceSize + tagSize
	streamHeader  = 5 // type and length
	maxStreamBody = 2 << 20
	maxAnswerBody = 20 << 20 // memberlist's own limit
)

// The reasons for refusing incoming traffic.
const (
	refusedMalformed = "malformed" // invalid wire format or metadata
	refusedLabel     = "label"     // another cluster's label, or none
	refusedKey       = "key"       // encrypted with an unknown key, or tampered with
	refusedReplayed  = "replayed"  // seen before, or from a process that is known to be gone
	refusedCluster   = "cluster"   // our label and key, but another cluster's metadata
	refusedBusy      = "busy"      // too many concurrent connections
	refusedForged    = "forged"    // a statement that no master signed
)

var refusedReasons = []string{
	refusedMalformed, refusedLabel, refusedKey, refusedReplayed, refusedCluster, refusedBusy, refusedForged,
}

// authenticator seals and opens the messages of the cluster's nodes. memberlist would choose GCM's nonces itself, which FIPS 140-3 does
// not approve, so it runs without keys and label.
type authenticator struct {
	label string
	keys  atomic.Pointer[[]cipher.AEAD] // the first one seals
	nonce nonces
}

// newAuthenticator returns an authenticator for r, which must be valid.
func newAuthenticator(label string, r Keyring) (*authenticator, error) {
	if label == "" || len(label) > memberlist.LabelMaxSize {
		return nil, fmt.Errorf("the cluster's name has %d bytes, want 1 to %d", len(label), memberlist.LabelMaxSize)
	}
	o := &authenticator{label: label}
	return o, o.set(r)
}

// set replaces the keys.
func (o *authenticator) set(r Keyring) error {
	var keys []cipher.AEAD
	for _, k := range append([]Key{r.Primary}, r.Others...) {
		block, err := aes.NewCipher(k.Secret[:])
		if err != nil {
			return err
		}
		key, err := cipher.NewGCMWithRandomNonce(block)
		if err != nil {
			return err
		}
		keys = append(keys, key)
	}
	o.keys.Store(&keys)
	return nil
}

// labelHeader begins each packet, and what the client of a connection sends.
func (o *authenticator) labelHeader() []byte {
	return append([]byte{labelByte, byte(len(o.label))}, o.label...)
}

func (o *authenticator) sealPacket(message []byte) []byte {
	return o.seal(o.labelHeader(), message, []byte(o.label))
}

func (o *authenticator) sealStream(message []byte) []byte {
	header := binary.BigEndian.AppendUint32([]byte{streamByte}, uint32(len(message)+sealOverhead))
	return o.seal(header, message, slices.Concat(header, []byte(o.label)))
}

func (o *authenticator) seal(header, message, additionalData []byte) []byte {
	return (*o.keys.Load())[0].Seal(append(header, sealVersion), nil, message, additionalData)
}

// openPacket returns a packet's message, or the reason for refusing it.
func (o *authenticator) openPacket(data []byte) (message []byte, reason string) {
	sealed, label, err := memberlist.RemoveLabelHeaderFromPacket(data)
	if err != nil {
		return nil, refusedMalformed
	}
	if label != o.label {
		return nil, refusedLabel
	}
	return o.open(sealed, []byte(label))
}

// openStream reads a connection's next message, which may have up to limit bytes. The error is the connection's.
func (o *authenticator) openStream(r io.Reader, limit uint32) (message []byte, reason string, err error) {
	header := make([]byte, streamHeader)
	if _, err := io.ReadFull(r, header); err != nil {
		return nil, refusedMalformed, err
	}
	size := binary.BigEndian.Uint32(header[1:])
	if header[0] != streamByte || size > limit {
		return nil, refusedMalformed, nil
	}

	var sealed bytes.Buffer // it grows with the bytes received, not with the declared size
	if _, err := io.CopyN(&sealed, r, int64(size)); err != nil {
		return nil, refusedMalformed, err
	}
	message, reason = o.open(sealed.Bytes(), append(header, o.label...))
	return message, reason, nil
}

func (o *authenticator) open(sealed, additionalData []byte) (message []byte, reason string) {
	// Require at least one byte of plaintext: memberlist would index into an empty message.
	if len(sealed) <= sealOverhead || sealed[0] != sealVersion {
		return nil, refusedMalformed
	}
	for _, key := range *o.keys.Load() {
		message, err := key.Open(nil, nil, sealed[1:], additionalData)
		if err != nil {
			continue
		}
		if o.nonce.replayed([nonceSize]byte(sealed[1:])) {
			return nil, refusedReplayed
		}
		return message, ""
	}
	return nil, refusedKey
}

// nonceWindow is the minimum number of nonces remembered. An idle node receives that many in about an hour.
const nonceWindow = 8192

// nonces remembers the nonces of recent messages by their first eight bytes. memberlist's incarnation numbers handle older replays.
type nonces struct {
	mu       sync.Mutex
	new, old map[uint64]struct{}
}

// replayed records a nonce and reports whether it was seen before.
func (n *nonces) replayed(nonce [nonceSize]byte) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	start := binary.BigEndian.Uint64(nonce[:])
	_, isNew := n.new[start]
	_, isOld := n.old[start]
	if isNew || isOld {
		return true
	}
	if n.new == nil || len(n.new) == nonceWindow {
		n.new, n.old = map[uint64]struct{}{}, n.new
	}
	n.new[start] = struct{}{}
	return false
}
