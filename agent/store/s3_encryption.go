package store

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"rekindle/agent/store/storekey"
)

// encryption says how S3 encrypts an object with KMS. The zero value leaves it to the bucket.
type encryption struct {
	mode      types.ServerSideEncryption
	keyID     string // empty: the account's default S3 key
	bucketKey bool   // S3 calls KMS once for many objects
}

// encryptionOf interprets the headers of a response.
func encryptionOf(mode types.ServerSideEncryption, keyID *string, bucketKey *bool) encryption {
	if mode != types.ServerSideEncryptionAwsKms && mode != types.ServerSideEncryptionAwsKmsDsse {
		return encryption{}
	}
	return encryption{mode: mode, keyID: aws.ToString(keyID), bucketKey: aws.ToBool(bucketKey)}
}

// headers returns the fields of a write.
func (e encryption) headers() (mode types.ServerSideEncryption, keyID *string, bucketKey *bool) {
	if e.keyID != "" {
		keyID = &e.keyID
	}
	if e.bucketKey {
		bucketKey = &e.bucketKey
	}
	return e.mode, keyID, bucketKey
}

// prefixKey is the KMS key for the objects under a prefix.
type prefixKey struct{ under, keyID string }

// EncryptUnder makes S3 encrypt objects under prefix (relative, like keys) with a KMS key. keyID is an ID, ARN or alias; empty selects the
// account's default S3 key. Readers need kms:Decrypt on the key, and writers kms:GenerateDataKey.
func EncryptUnder(prefix, keyID string) S3Option {
	return func(s *S3) { s.keys = append(s.keys, prefixKey{strings.Trim(prefix, "/") + "/", keyID}) }
}

// configured returns the encryption that the options ask for. The last matching prefix wins.
func (s *S3) configured(key string) (e encryption) {
	for _, k := range s.keys {
		if strings.HasPrefix(key, k.under) {
			e = encryption{mode: types.ServerSideEncryptionAwsKms, keyID: k.keyID, bucketKey: true}
		}
	}
	return e
}

// unusableKey has S3's codes for a KMS key that stays unusable. Other codes of KMS, such as throttling, are temporary.
var unusableKey = []string{
	"KMS.AccessDeniedException", "KMS.DisabledException", "KMS.InvalidKeyUsageException", "KMS.KMSInvalidStateException", "KMS.NotFoundException",
}

// writeEncrypted calls write with the configured key, or else with that of the replaced object, which S3 does not carry over.
//
// That may be a former default key of the bucket, with which the caller may only decrypt. Masters must still be able to write their
// records then, so these get the bucket's present default.
func (s *S3) writeEncrypted(key string, replaced encryption, write func(encryption) error) error {
	if configured := s.configured(key); configured.mode != "" || replaced.mode == "" {
		return write(configured)
	}

	err := write(replaced)
	refused := denied(err) || slices.Contains(unusableKey, code(err))
	if refused && !strings.HasPrefix(key, storekey.Private) {
		return write(encryption{})
	}
	return err
}

// encryptionAt returns the encryption of the record that a write replaces. It asks S3 unless this client has seen that version.
func (s *S3) encryptionAt(ctx context.Context, key string, version Version) (encryption, error) {
	if e, known := s.seen.get(key, version); known || version == "" {
		return e, nil
	}
	head, err := s.head(ctx, key, "")
	if err != nil {
		return encryption{}, err
	}
	return encryptionOf(head.ServerSideEncryption, head.SSEKMSKeyId, head.BucketKeyEnabled), nil
}

// maxSeen bounds the memory of seenRecords. With fewer, more writes need a request beforehand.
const maxSeen = 1000

// seenRecords remembers the encryption of the records that were last read or written.
type seenRecords struct {
	mu    sync.Mutex
	byKey map[string]seenRecord
}

type seenRecord struct {
	version    Version
	encryption encryption
}

func (s *seenRecords) set(key string, version Version, e encryption) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byKey == nil || len(s.byKey) >= maxSeen {
		s.byKey = map[string]seenRecord{}
	}
	s.byKey[key] = seenRecord{version, e}
}

func (s *seenRecords) get(key string, version Version) (_ encryption, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if record, found := s.byKey[key]; found && record.version == version {
		return record.encryption, true
	}
	return encryption{}, false
}
