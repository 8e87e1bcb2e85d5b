package cloud

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
)

var kmsOperations = map[string]operation{
	"Encrypt":     encrypt,
	"Decrypt":     decrypt,
	"DescribeKey": describeKey,
}

// The states of a key.
const (
	KeyEnabled         = "Enabled"
	KeyDisabled        = "Disabled"
	KeyPendingDeletion = "PendingDeletion"
)

// maxPlaintext is Encrypt's input limit in bytes.
const maxPlaintext = 4096

// Key is a symmetric KMS key. The exported fields never change.
//
// The account's administrator has full access. Roles have what Allow grants them, and other accounts have no access.
type Key struct {
	ID      string
	ARN     string
	Created time.Time

	cloud *Cloud
	// cloud.mu guards the fields below.
	state   string
	aead    cipher.AEAD
	allowed map[string][]string // role -> actions
}

// CreateKey makes a key with these aliases, each "alias/NAME". An alias that exists moves to the new key.
func (c *Cloud) CreateKey(aliases ...string) *Key {
	c.mu.Lock()
	defer c.mu.Unlock()
	id := fmt.Sprintf("%08x-%04x-4%03x-8%03x-%012x", c.rand.Uint32(), c.rand.Uint32()>>16, c.rand.Uint32()>>20, c.rand.Uint32()>>20, c.rand.Uint64()>>16)
	k := c.addKey(id, c.newAEAD())
	for _, alias := range aliases {
		c.aliases[alias] = k
	}
	return k
}

// CreateMultiRegionKey makes a key that other regions can replicate.
func (c *Cloud) CreateMultiRegionKey() *Key {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.addKey(fmt.Sprintf("mrk-%016x%016x", c.rand.Uint64(), c.rand.Uint64()), c.newAEAD())
}

// ReplicateKey gives this region a key with the ID and the key material of a multi-Region key. Its permissions are its own
// (https://docs.aws.amazon.com/kms/latest/APIReference/API_ReplicateKey.html).
func (c *Cloud) ReplicateKey(primary *Key) *Key {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.addKey(primary.ID, primary.aead)
}

func (c *Cloud) addKey(id string, material cipher.AEAD) *Key {
	c.kms[id] = &Key{
		ID: id, ARN: c.arn("kms", c.opts.Region, "key/"+id), Created: c.now(),
		cloud: c, state: KeyEnabled, aead: material, allowed: map[string][]string{},
	}
	return c.kms[id]
}

func (c *Cloud) newAEAD() cipher.AEAD {
	block, err := aes.NewCipher([]byte(c.randomText(24))) // 32 bytes once base64-encoded
	if err != nil {
		panic(err) // the length is right
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		panic(err) // AES has the block size GCM requires
	}
	return aead
}

// Allow sets the actions a role can perform with the key (Encrypt, Decrypt, DescribeKey), replacing any earlier grant.
func (k *Key) Allow(role string, actions ...string) {
	k.cloud.mu.Lock()
	defer k.cloud.mu.Unlock()
	k.allowed[role] = slices.Clone(actions)
}

// SetState marks the key as enabled, disabled or pending deletion.
func (k *Key) SetState(state string) {
	k.cloud.mu.Lock()
	defer k.cloud.mu.Unlock()
	k.state = state
}

// mayUse reports whether the caller is allowed to perform the requested action with k.
func (a *call) mayUse(k *Key) bool {
	if a.caller.account != a.opts.AccountID {
		return false
	}
	return a.caller.role == "" || slices.Contains(k.allowed[a.caller.role], a.action)
}

// key looks up a key by id, alias or the ARN of either, and checks the caller's access.
func (a *call) key(name string) (*Key, error) {
	rest := strings.TrimPrefix(name, a.arn("kms", a.opts.Region, ""))
	k := a.aliases[rest]
	switch {
	case k != nil:
	case strings.HasPrefix(rest, "alias/"):
		return nil, errorf(400, "NotFoundException", "Alias %s is not found.", a.arn("kms", a.opts.Region, rest))
	case rest != name && !strings.HasPrefix(rest, "key/"):
		return nil, errorf(400, "NotFoundException", "Invalid arn %s", name)
	default:
		k = a.kms[strings.TrimPrefix(rest, "key/")]
	}
	if k == nil || rest == name && strings.HasPrefix(rest, "key/") {
		return nil, errorf(400, "NotFoundException", "Invalid keyId %s", name)
	}
	if !a.mayUse(k) {
		return nil, errorf(400, "AccessDeniedException", "User: %s is not authorized to perform: kms:%s on resource: %s because no "+
			"identity-based policy allows the kms:%s action", a.caller.arn, a.action, k.ARN, a.action)
	}
	return k, nil
}

// usable returns an error if the key is disabled or pending deletion.
func (k *Key) usable() error {
	switch k.state {
	case KeyDisabled:
		return errorf(400, "DisabledException", "%s is disabled.", k.ARN)
	case KeyPendingDeletion:
		return errorf(400, "KMSInvalidStateException", "%s is pending deletion.", k.ARN)
	}
	return nil
}

// blobVersion starts each ciphertext blob. The key id, a nonce and the AES-GCM output follow. The encryption context is the additional
// authenticated data.
const blobVersion = "\x01\x02"

type kmsInput struct {
	KeyID             string `json:"KeyId"`
	Plaintext         []byte
	CiphertextBlob    []byte
	EncryptionContext map[string]string
}

// further returns the encryption context in canonical form: JSON with sorted keys.
func (in kmsInput) further() ([]byte, error) { return json.Marshal(in.EncryptionContext) }

func encrypt(a *call) (any, error) {
	in, err := input[kmsInput](a)
	if err != nil {
		return nil, err
	}
	k, err := a.key(in.KeyID)
	if err != nil {
		return nil, err
	}
	if n := len(in.Plaintext); n == 0 || n > maxPlaintext {
		return nil, errorf(400, "ValidationException", "1 validation error detected: Value at 'plaintext' failed to satisfy "+
			"constraint: Member must have length between 1 and %d", maxPlaintext)
	}
	further, err := in.further()
	if err != nil {
		return nil, err
	}
	if err := k.usable(); err != nil {
		return nil, err
	}
	nonce := []byte(a.randomText(k.aead.NonceSize()))[:k.aead.NonceSize()]
	blob := append([]byte(blobVersion+k.ID), nonce...)
	return map[string]any{
		"CiphertextBlob": k.aead.Seal(blob, nonce, in.Plaintext, further), "KeyId": k.ARN, "EncryptionAlgorithm": "SYMMETRIC_DEFAULT",
	}, nil
}

func decrypt(a *call) (any, error) {
	in, err := input[kmsInput](a)
	if err != nil {
		return nil, err
	}
	further, err := in.further()
	if err != nil {
		return nil, err
	}
	invalid := errorf(400, "InvalidCiphertextException", "")
	rest, ok := strings.CutPrefix(string(in.CiphertextBlob), blobVersion)
	if !ok || len(rest) < 36 {
		return nil, invalid
	}
	k := a.kms[rest[:36]]
	if k == nil || !a.mayUse(k) {
		return nil, errorf(400, "AccessDeniedException", "The ciphertext refers to a customer master key that does not exist, does "+
			"not exist in this region, or you are not allowed to access.")
	}
	if in.KeyID != "" {
		named, err := a.key(in.KeyID)
		if err != nil {
			return nil, err
		}
		if named != k {
			return nil, errorf(400, "IncorrectKeyException", "The key ID in the request does not identify a CMK that can perform this operation.")
		}
	}
	if err := k.usable(); err != nil {
		return nil, err
	}
	sealed := []byte(rest[36:])
	if len(sealed) < k.aead.NonceSize() {
		return nil, invalid
	}
	plain, err := k.aead.Open(nil, sealed[:k.aead.NonceSize()], sealed[k.aead.NonceSize():], further)
	if err != nil {
		return nil, invalid
	}
	return map[string]any{"Plaintext": plain, "KeyId": k.ARN, "EncryptionAlgorithm": "SYMMETRIC_DEFAULT"}, nil
}

func describeKey(a *call) (any, error) {
	in, err := input[kmsInput](a)
	if err != nil {
		return nil, err
	}
	k, err := a.key(in.KeyID)
	if err != nil {
		return nil, err
	}
	return map[string]any{"KeyMetadata": map[string]any{
		"KeyId": k.ID, "Arn": k.ARN, "AWSAccountId": a.opts.AccountID, "KeyState": k.state, "Enabled": k.state == KeyEnabled,
		"KeyUsage": "ENCRYPT_DECRYPT", "KeySpec": "SYMMETRIC_DEFAULT", "KeyManager": "CUSTOMER", "Origin": "AWS_KMS",
		"CreationDate": float64(k.Created.UnixMilli()) / 1000,
	}}, nil
}
