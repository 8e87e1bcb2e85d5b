package pki

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/smithy-go"

	"rekindle/agent/aws"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store/storekey"
)

// Sealer encrypts a record's private keys before they leave the node, using AES-256-GCM with a fresh data key wrapped by KMS.
// Anyone who can read the bucket still needs kms:Decrypt, with the cluster and the authority as encryption
// context (https://docs.aws.amazon.com/kms/latest/developerguide/encrypt_context.html).
type Sealer struct {
	// KeyID is the ARN, ID or alias of the KMS key to seal with. If empty, new records are not sealed.
	KeyID string
	// Encrypt and Decrypt are the KMS client's methods.
	Encrypt func(context.Context, *kms.EncryptInput, ...func(*kms.Options)) (*kms.EncryptOutput, error)
	Decrypt func(context.Context, *kms.DecryptInput, ...func(*kms.Options)) (*kms.DecryptOutput, error)
}

// Sealed holds a record's encrypted private keys.
type Sealed struct {
	KMSKey  string `json:"kmsKey"`  // its ARN
	DataKey []byte `json:"dataKey"` // wrapped by KMS
	Nonce   []byte `json:"nonce"`
	Keys    []byte `json:"keys"` // AES-256-GCM of a JSON list: a private key, or "", for each generation
}

// dataKeySize selects AES-256.
const dataKeySize = 32

// seals reports whether new records should be sealed.
func (s *Sealer) seals() bool { return s != nil && s.KeyID != "" }

// seal returns the record with its keys sealed under a KMS key. Every seal has a data key of its own, so no nonce is used
// twice.
func (s *Sealer) seal(ctx context.Context, r *Record, keyID string) (*Record, error) {
	if s == nil || s.Encrypt == nil {
		return nil, reasons.Fail(reasons.PKIBlocked, "let this node reach KMS", errors.New("seal: no KMS client is configured"))
	}
	keys := make([]string, len(r.Generations))
	out := r.clone()
	for i := range out.Generations {
		keys[i] = string(out.Generations[i].Key)
		out.Generations[i].Key = ""
	}
	plain, err := json.Marshal(keys)
	if err != nil {
		return nil, fmt.Errorf("seal: %w", err)
	}
	dataKey := make([]byte, dataKeySize)
	_, _ = rand.Read(dataKey) // never fails: crypto/rand aborts the process instead
	wrapped, err := s.Encrypt(ctx, &kms.EncryptInput{KeyId: &keyID, Plaintext: dataKey, EncryptionContext: sealContext(r)})
	if err != nil {
		return nil, fmt.Errorf("seal: %w", sealError(err, "kms:Encrypt", keyID))
	}
	gcm, err := newGCM(dataKey)
	if err != nil {
		return nil, fmt.Errorf("seal: %w", err)
	}
	out.Sealed = &Sealed{KMSKey: awssdk.ToString(wrapped.KeyId), DataKey: wrapped.CiphertextBlob}
	sealed := gcm.Seal(nil, nil, plain, additionalData(out))
	out.Sealed.Nonce, out.Sealed.Keys = sealed[:nonceSize], sealed[nonceSize:]
	return out, nil
}

// open returns the record with its keys decrypted. An unsealed record is returned unchanged.
func (s *Sealer) open(ctx context.Context, r *Record) (*Record, error) {
	if r.Sealed == nil {
		return r, nil
	}
	if s == nil || s.Decrypt == nil {
		return nil, reasons.Fail(reasons.PKIBlocked, "let this node reach KMS",
			fmt.Errorf("%s: it is sealed under %s, but no KMS client is configured", storekey.Authority(r.Name), r.Sealed.KMSKey))
	}
	in := &kms.DecryptInput{CiphertextBlob: r.Sealed.DataKey, EncryptionContext: sealContext(r)}
	if r.Sealed.KMSKey != "" {
		in.KeyId = &r.Sealed.KMSKey
	}
	unwrapped, err := s.Decrypt(ctx, in)
	if err != nil {
		return nil, fmt.Errorf("%s: unseal: %w", storekey.Authority(r.Name), sealError(err, "kms:Decrypt", r.Sealed.KMSKey))
	}
	out, err := unseal(r, unwrapped.Plaintext)
	if err != nil {
		return nil, fmt.Errorf("%s: unseal: %w", storekey.Authority(r.Name), reasons.Fail(reasons.PKIBlocked,
			"restore an older version of the object, and find out who wrote this one", err))
	}
	return out, nil
}

func unseal(r *Record, dataKey []byte) (*Record, error) {
	gcm, err := newGCM(dataKey)
	if err != nil {
		return nil, err
	}
	if len(r.Sealed.Nonce) != nonceSize {
		return nil, errors.New("the nonce has the wrong size")
	}
	plain, err := gcm.Open(nil, nil, slices.Concat(r.Sealed.Nonce, r.Sealed.Keys), additionalData(r))
	if err != nil {
		return nil, errors.New("it was changed after it was sealed")
	}
	var keys []string
	if err := json.Unmarshal(plain, &keys); err != nil || len(keys) != len(r.Generations) {
		return nil, errors.New("the sealed keys do not match the record's generations")
	}
	out := r.clone()
	out.Sealed = nil
	for i, key := range keys {
		out.Generations[i].Key = KeyText(key)
	}
	return out, out.validate()
}

// nonceSize is that of the nonce that newGCM makes itself, as FIPS 140-3 asks, and puts before the ciphertext.
const nonceSize = 12

func newGCM(key []byte) (cipher.AEAD, error) {
	if len(key) != dataKeySize {
		return nil, fmt.Errorf("a data key of %d bytes", len(key))
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func sealContext(r *Record) map[string]string {
	return map[string]string{"rekindle:cluster": r.Cluster, "rekindle:authority": r.Name}
}

// additionalData returns the data that a seal authenticates besides the keys: the record's identity and everything it trusts.
func additionalData(r *Record) []byte {
	out := fmt.Appendf(nil, "rekindle pki %d %q %q", r.Version, r.Cluster, r.Name)
	for _, g := range r.Generations {
		out = fmt.Appendf(out, " %q %q", g.Certificate, g.PublicKey)
	}
	for _, fingerprint := range r.Retired {
		out = fmt.Appendf(out, " %q", fingerprint)
	}
	return out
}

// sealError adds a reason and a hint to a KMS error.
func sealError(err error, action, key string) error {
	var code, hint string
	if api, ok := errors.AsType[smithy.APIError](err); ok {
		code = api.ErrorCode()
	}
	switch {
	case aws.Denied(err):
		hint = "allow " + action + " on " + key + " to the role that runs this, in its policy and in the key's"
	case code == "DisabledException":
		hint = "enable the key: aws kms enable-key --key-id " + key
	case code == "KMSInvalidStateException":
		hint = "the key cannot be used in its state: if it is pending deletion, run aws kms cancel-key-deletion --key-id " + key
	case code == "NotFoundException":
		hint = "the key is not in this account and region: correct pki.kmsKey, or replicate the key here if it is a multi-Region key; " +
			"see docs/guides/failover.md"
	case code == "InvalidCiphertextException", code == "IncorrectKeyException":
		hint = "the record was sealed for another cluster or CA, or changed: restore an older version of the object"
	default:
		return aws.Explain(err)
	}
	return reasons.Fail(reasons.PKIBlocked, hint, err)
}
