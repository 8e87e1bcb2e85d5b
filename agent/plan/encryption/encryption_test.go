package encryption

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/nacl/secretbox"
)

const secret = "a test's key of thirty-two bytes"

func file(resources string) []byte {
	key := "{keys: [{name: k, secret: " + base64.StdEncoding.EncodeToString([]byte(secret)) + "}]}"
	return []byte("{apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration, resources: [" + strings.ReplaceAll(resources, "KEY", key) + "]}")
}

func kinds(providers []provider) string {
	var all []string
	for _, p := range providers {
		all = slices.AppendSeq(all, maps.Keys(p))
	}
	return strings.Join(all, " ")
}

// Adding the KMS provider never makes identity the one that writes, and never takes a provider away.
func TestWithKMS(t *testing.T) {
	for _, c := range []struct{ resources, place, secrets, configMaps string }{
		{"{resources: [secrets], providers: [{aescbc: KEY}, {identity: {}}]}", Last, "aescbc identity kms", ""},
		{"{resources: [secrets], providers: [{aescbc: KEY}, {identity: {}}]}", First, "kms aescbc identity", ""},
		{"{resources: [secrets, configmaps], providers: [{secretbox: KEY}]}", Last, "secretbox identity kms", "secretbox"},
		{"{resources: ['*.*'], providers: [{aesgcm: KEY}]}", First, "kms aesgcm identity", "aesgcm"},
		{"{resources: [configmaps], providers: [{aescbc: KEY}]}", First, "kms identity", "aescbc"},
	} {
		data, err := WithKMS(file(c.resources), c.place)
		if err != nil {
			t.Fatal(err)
		}
		f, err := Parse(data)
		if err != nil {
			t.Fatal(err)
		}
		if secrets, others := kinds(f.providersOf("secrets")), kinds(f.providersOf("configmaps")); secrets != c.secrets || others != c.configMaps {
			t.Errorf("%s, %s: got %q and %q, want %q and %q", c.resources, c.place, secrets, others, c.secrets, c.configMaps)
		}
	}
}

func TestErrorsQuoteNoKey(t *testing.T) {
	for _, text := range []string{"", "secret: [hunter2", "{kind: hunter2}", "{kind: EncryptionConfiguration, resources: hunter2}",
		"{kind: EncryptionConfiguration, resources: [{resources: [hunter2]}]}"} {
		if _, err := Parse([]byte(text)); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want an error without the text", text, err)
		}
	}
}

// sealed encrypts as k8s.io/apiserver/pkg/storage/value/encrypt does.
func sealed(t *testing.T, kind, secret, key string) []byte {
	t.Helper()
	block, err := aes.NewCipher([]byte(secret))
	if err != nil {
		t.Fatal(err)
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		t.Fatal(err)
	}

	plain, nonce := []byte("k8s\x00an object of two whole blocks"[:32]), [24]byte{1, 2, 3}
	out := fmt.Appendf(nil, "k8s:enc:%s:v1:k:", kind)
	switch kind {
	case "aescbc":
		cipher.NewCBCEncrypter(block, nonce[:16]).CryptBlocks(plain, plain)
		return slices.Concat(out, nonce[:16], plain)
	case "aesgcm":
		return gcm.Seal(append(out, nonce[:12]...), nonce[:12], plain, []byte(key))
	}
	return secretbox.Seal(append(out, nonce[:]...), plain, &nonce, (*[32]byte)([]byte(secret)))
}

func TestOpens(t *testing.T) {
	const key = "/registry/secrets/default/a"
	for _, kind := range []string{"aescbc", "aesgcm", "secretbox"} {
		f, err := Parse(file("{resources: [secrets], providers: [{" + kind + ": KEY}]}"))
		if err != nil {
			t.Fatal(err)
		}

		value := sealed(t, kind, secret, key)
		if !f.Opens([]byte(key), value) || ForeignProvider(value) != kind+":k" {
			t.Errorf("%s: its own value does not open, or has the provider %q", kind, ForeignProvider(value))
		}
		if f.Opens([]byte(key), sealed(t, kind, strings.ToUpper(secret), key)) || f.Opens([]byte(key), []byte("k8s\x00plain")) {
			t.Errorf("%s: it opens a value of another key with the same name, or a plain one without identity", kind)
		}
	}
}

func FuzzFile(f *testing.F) {
	f.Add(file("{resources: [secrets], providers: [{aescbc: KEY}, {aesgcm: KEY}, {secretbox: KEY}]}"), []byte("k8s:enc:aesgcm:v1:k:short"))
	f.Fuzz(func(t *testing.T, data, value []byte) {
		before, err := Parse(data)
		with, errKMS := WithKMS(data, First)
		if err != nil || errKMS != nil {
			return
		}
		after, err := Parse(with)
		if err != nil || before.Opens(nil, value) && !after.Opens(nil, value) {
			t.Errorf("with the KMS provider, %q no longer opens: %v", value, err)
		}
	})
}

func TestKeeps(t *testing.T) {
	parsed := func(resources string) *File {
		f, err := Parse(file(resources))
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	earlier := parsed("{resources: [secrets], providers: [{aescbc: KEY}, {identity: {}}]}")

	for resources, want := range map[string]bool{
		"{resources: [secrets], providers: [{secretbox: KEY}, {identity: {}}, {aescbc: KEY}]}":                 true,
		"{resources: [secrets], providers: [{aescbc: KEY}]}":                                                   false,
		"{resources: [secrets], providers: [{aescbc: {keys: [{name: k, secret: b3RoZXI=}]}}, {identity: {}}]}": false,
		"{resources: [configmaps], providers: [{aescbc: KEY}, {identity: {}}]}":                                false,
	} {
		if got := parsed(resources).Keeps(earlier); got != want {
			t.Errorf("%s: got %t, want %t", resources, got, want)
		}
	}
}
