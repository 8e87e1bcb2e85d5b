package admin

import (
	"bytes"
	"errors"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"

	"rekindle/agent/pki"
	"rekindle/agent/plan/encryption"
)

// encoded returns an object as the API server stores it.
func encoded(t *testing.T, kind string, object runtime.Object) []byte {
	t.Helper()
	object.GetObjectKind().SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind(kind))

	var out bytes.Buffer
	if err := protobuf.NewSerializer(nil, nil).Encode(object, &out); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func TestImportNeedsTheClustersAuthority(t *testing.T) {
	ours, errOurs := pki.New(pki.Kubernetes, pki.Algorithms[0], time.Hour, time.Now())
	other, errOther := pki.New(pki.Kubernetes, pki.Algorithms[0], time.Hour, time.Now())
	if err := errors.Join(errOurs, errOther); err != nil {
		t.Fatal(err)
	}
	trusting := func(bundle []byte) []byte {
		return encoded(t, "ConfigMap", &corev1.ConfigMap{Data: map[string]string{"ca.crt": string(bundle)}})
	}

	for name, c := range map[string]struct {
		value []byte
		want  int
	}{
		"ours":               {trusting(ours.CertificatePEM()), 0},
		"both":               {trusting(append(other.CertificatePEM(), ours.CertificatePEM()...)), 0},
		"encrypted":          {[]byte("k8s:enc:aescbc:v1:k:sealed"), 0},
		"another":            {trusting(other.CertificatePEM()), 1},
		"no last line break": {trusting(bytes.TrimSpace(other.CertificatePEM())), 1},
	} {
		s := newSnapshot()
		s.visit([]byte("/registry/configmaps/kube-system/kube-root-ca.crt"), c.value)
		if got := s.againstAuthority(ours); len(got) != c.want {
			t.Errorf("%s: got %+v, want %d objections", name, got, c.want)
		}
	}
}

func TestImportNeedsIdentityForPlainSecrets(t *testing.T) {
	const kms = "{kms: {name: theirs}}"
	plain, sealed := encoded(t, "Secret", new(corev1.Secret)), []byte("k8s:enc:kms:v2:theirs:sealed")

	for name, c := range map[string]struct {
		providers string
		revisions [][]byte
		want      int
	}{
		"plain":           {kms, [][]byte{sealed, plain}, 1},
		"with identity":   {kms + ", {identity: {}}", [][]byte{plain}, 0},
		"encrypted since": {kms, [][]byte{plain, sealed}, 0},
		"deleted since":   {kms, [][]byte{plain, nil}, 0},
	} {
		file, err := encryption.Parse([]byte("{kind: EncryptionConfiguration, resources: [{resources: [secrets], providers: [" + c.providers + "]}]}"))
		if err != nil {
			t.Fatal(err)
		}

		s := newSnapshot()
		s.visit([]byte("/registry/configmaps/secrets/a"), encoded(t, "ConfigMap", new(corev1.ConfigMap)))
		for _, value := range c.revisions {
			s.visit([]byte("/registry/secrets/default/a"), value)
		}
		if got := s.againstEncryption(file); len(got) != c.want {
			t.Errorf("%s: got %+v, want %d objections", name, got, c.want)
		}
	}
}
