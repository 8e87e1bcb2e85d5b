package pki

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"maps"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/aws/smithy-go"

	"rekindle/agent/status/reasons"
	"rekindle/agent/store/storekey"
)

const kmsARN = "arn:aws-cn:kms:cn-north-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab"

// fakeKMS keeps what it encrypted, by ciphertext.
type fakeKMS struct {
	kept    map[string]*kms.EncryptInput
	refuses error
}

func newKMS() *fakeKMS { return &fakeKMS{kept: map[string]*kms.EncryptInput{}} }

func (k *fakeKMS) sealer() *Sealer {
	return &Sealer{KeyID: "alias/pki", Encrypt: k.encrypt, Decrypt: k.decrypt}
}

func (k *fakeKMS) encrypt(_ context.Context, in *kms.EncryptInput, _ ...func(*kms.Options)) (*kms.EncryptOutput, error) {
	if k.refuses != nil {
		return nil, k.refuses
	}
	sum := sha256.Sum256(in.Plaintext)
	k.kept[string(sum[:])] = &kms.EncryptInput{Plaintext: bytes.Clone(in.Plaintext), EncryptionContext: maps.Clone(in.EncryptionContext)}
	return &kms.EncryptOutput{CiphertextBlob: sum[:], KeyId: aws.String(kmsARN)}, nil
}

func (k *fakeKMS) decrypt(_ context.Context, in *kms.DecryptInput, _ ...func(*kms.Options)) (*kms.DecryptOutput, error) {
	if k.refuses != nil {
		return nil, k.refuses
	}
	was := k.kept[string(in.CiphertextBlob)]
	if was == nil || !maps.Equal(was.EncryptionContext, in.EncryptionContext) || aws.ToString(in.KeyId) != kmsARN {
		return nil, &types.InvalidCiphertextException{}
	}
	return &kms.DecryptOutput{Plaintext: was.Plaintext}, nil
}

func TestSealedRecord(t *testing.T) {
	records, box := newMemory(), newKMS()
	sealing := testCAStore(records)
	sealing.Seal = box.sealer()
	a, err := sealing.Private(t.Context(), Etcd)
	if err != nil {
		t.Fatal(err)
	}
	text := records.records[storekey.Authority(Etcd)]
	if strings.Contains(text, "PRIVATE KEY") || !strings.Contains(text, kmsARN) {
		t.Errorf("the record is not sealed:\n%s", text)
	}
	want := map[string]string{"rekindle:cluster": "prod", "rekindle:authority": "etcd"}
	for _, in := range box.kept {
		if len(in.Plaintext) != 32 || !maps.Equal(in.EncryptionContext, want) {
			t.Errorf("wrapped %d bytes under %v", len(in.Plaintext), in.EncryptionContext)
		}
	}
	plain := testCAStore(records) // has no KMS key configured, but can still unseal
	plain.Seal = &Sealer{Encrypt: box.encrypt, Decrypt: box.decrypt}
	again, err := plain.Private(t.Context(), Etcd)
	if err != nil || !keyMatches(again.Key, a.Key.Public()) {
		t.Errorf("opened: %v", err)
	}
	if _, err := plain.Rotate(t.Context(), Etcd, StepBegin, Guard{}); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(records.records[storekey.Authority(Etcd)], "PRIVATE KEY") {
		t.Error("a rotation without a configured seal left the keys in clear")
	}
	_, err = testCAStore(records).Private(t.Context(), Etcd)
	wantReason(t, err, reasons.PKIBlocked, "let this node reach KMS")
}

func TestReseal(t *testing.T) {
	records, box := newMemory(), newKMS()
	a, err := testCAStore(records).Private(t.Context(), ServiceAccount)
	if err != nil {
		t.Fatal(err)
	}
	caStore := testCAStore(records)
	caStore.Seal = box.sealer()
	for i, want := range []bool{true, false} {
		if changed, err := caStore.Reseal(t.Context(), ServiceAccount, false); err != nil || changed != want {
			t.Errorf("seal %d: changed %v, error %v", i, changed, err)
		}
	}
	before := records.records[storekey.Authority(ServiceAccount)]
	if changed, err := caStore.Reseal(t.Context(), ServiceAccount, true); err != nil || !changed || records.records[storekey.Authority(ServiceAccount)] == before {
		t.Errorf("again: changed %v, error %v", changed, err)
	}
	if b, err := caStore.Private(t.Context(), ServiceAccount); err != nil || !keyMatches(b.Key, a.Key.Public()) {
		t.Errorf("opened: %v", err)
	}
	if _, err := caStore.Reseal(t.Context(), Etcd, false); !errors.Is(err, ErrAbsent) {
		t.Errorf("what is not there: %v", err)
	}
	_, err = testCAStore(records).Reseal(t.Context(), ServiceAccount, false)
	wantReason(t, err, reasons.PKIBlocked, "--kms-key")
}

// Any change to a sealed record makes unsealing fail.
func TestTamperedSeal(t *testing.T) {
	box := newKMS()
	bundle, foreign := made(t, Etcd), made(t, Etcd)
	bundle.Certificates = append(bundle.Certificates, made(t, Etcd).Certificates[0])
	record, err := newRecord("prod", "i-1", bundle, start)
	if err != nil {
		t.Fatal(err)
	}
	sealed, err := box.sealer().seal(t.Context(), record, "alias/pki")
	if err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(r *Record){
		"another cluster":     func(r *Record) { r.Cluster = "dev" },
		"another CA":          func(r *Record) { r.Name = Kubernetes },
		"another version":     func(r *Record) { r.Version = 2 },
		"the keys":            func(r *Record) { r.Sealed.Keys[0] ^= 1 },
		"the nonce":           func(r *Record) { r.Sealed.Nonce[0] ^= 1 },
		"a shorter nonce":     func(r *Record) { r.Sealed.Nonce = r.Sealed.Nonce[1:] },
		"the data key":        func(r *Record) { r.Sealed.DataKey[0] ^= 1 },
		"another certificate": func(r *Record) { r.Generations[0].Certificate = string(foreign.CertificatePEM()) },
		"another to trust":    func(r *Record) { r.Generations[1].Certificate = string(foreign.CertificatePEM()) },
		"one more to trust": func(r *Record) {
			r.Generations = append(r.Generations, Generation{Certificate: string(foreign.CertificatePEM())})
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := sealed.clone()
			s := *sealed.Sealed
			s.Keys, s.Nonce, s.DataKey = bytes.Clone(s.Keys), bytes.Clone(s.Nonce), bytes.Clone(s.DataKey)
			r.Sealed = &s
			if _, err := box.sealer().open(t.Context(), r); err != nil {
				t.Fatal(err)
			}
			change(r)
			_, err := box.sealer().open(t.Context(), r)
			wantReason(t, err, reasons.PKIBlocked, "restore an older version")
		})
	}
}

func TestSealErrors(t *testing.T) {
	for _, test := range []struct {
		err  error
		hint string
	}{
		{&smithy.GenericAPIError{Code: "AccessDeniedException"}, "kms:Decrypt on " + kmsARN},
		{&types.DisabledException{}, "aws kms enable-key --key-id " + kmsARN},
		{&types.KMSInvalidStateException{}, "cancel-key-deletion"},
		{&types.NotFoundException{}, "pki.kmsKey"},
		{&types.InvalidCiphertextException{}, "another cluster or CA"},
		{&types.IncorrectKeyException{}, "another cluster or CA"},
	} {
		box := newKMS()
		sealed, err := box.sealer().seal(t.Context(), recordOf(t, Etcd), "alias/pki")
		if err != nil {
			t.Fatal(err)
		}
		box.refuses = test.err
		_, err = box.sealer().open(t.Context(), sealed)
		wantReason(t, err, reasons.PKIBlocked, test.hint)
		if !errors.Is(err, test.err) {
			t.Errorf("%v hides %v", err, test.err)
		}
	}
	box := newKMS()
	box.refuses = &smithy.GenericAPIError{Code: "AccessDeniedException"}
	caStore := testCAStore(newMemory())
	caStore.Seal = box.sealer()
	_, err := caStore.Private(t.Context(), Etcd)
	wantReason(t, err, reasons.PKIBlocked, "kms:Encrypt on alias/pki")
}
