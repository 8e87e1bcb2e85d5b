package oidc

import (
	"bytes"
	"context"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"io"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"rekindle/agent/pki"
)

// object is one object in S3. As there, a write without an ACL makes it private.
type object struct {
	data   []byte
	public bool
}

func (o *object) GetObject(context.Context, *s3.GetObjectInput, ...func(*s3.Options)) (*s3.GetObjectOutput, error) {
	return &s3.GetObjectOutput{Body: io.NopCloser(bytes.NewReader(o.data))}, nil
}

func (o *object) GetObjectAcl(context.Context, *s3.GetObjectAclInput, ...func(*s3.Options)) (*s3.GetObjectAclOutput, error) {
	acl := &s3.GetObjectAclOutput{Grants: []types.Grant{{Grantee: &types.Grantee{ID: new("owner")}}}}
	if o.public {
		acl.Grants = append(acl.Grants, types.Grant{Grantee: &types.Grantee{URI: new("http://acs.amazonaws.com/groups/global/AllUsers")}})
	}
	return acl, nil
}

func (o *object) PutObject(_ context.Context, in *s3.PutObjectInput, _ ...func(*s3.Options)) (_ *s3.PutObjectOutput, err error) {
	o.public = in.ACL == types.ObjectCannedACLPublicRead
	o.data, err = io.ReadAll(in.Body)
	return new(s3.PutObjectOutput), err
}

func tokenKeys(t *testing.T) (*pki.Authority, []byte) {
	t.Helper()
	a, err := pki.New(pki.ServiceAccount, "RSA-2048", time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	set, err := a.JWKS()
	if err != nil {
		t.Fatal(err)
	}
	return a, set
}

func TestPublish(t *testing.T) {
	const place = "s3://oidc/prod/openid/v1/jwks"
	old, published := tokenKeys(t)
	next, _ := tokenKeys(t)
	both := &pki.Authority{Keys: append(old.Keys, next.Keys...)}

	for _, public := range []bool{true, false} {
		o := &object{data: published, public: public}
		if written, err := Publish(t.Context(), o, place, next); written || err == nil || !strings.Contains(err.Error(), "none of this cluster's keys") {
			t.Errorf("another cluster's keys: got %t, %v", written, err)
		}
		for i, a := range []*pki.Authority{old, both, next} {
			if written, err := Publish(t.Context(), o, place, a); err != nil || written != (i > 0) || o.public != public {
				t.Errorf("step %d: got written %t, public %t, %v", i, written, o.public, err)
			}
		}

		var set struct {
			Keys []struct{ Kty, Alg, N, E string }
		}
		if err := json.Unmarshal(o.data, &set); err != nil || len(set.Keys) != 1 {
			t.Fatalf("got %s, %v, want one key", o.data, err)
		}
		k := set.Keys[0]
		n, err := base64.RawURLEncoding.DecodeString(k.N)
		if err != nil || k.Kty != "RSA" || k.Alg != "RS256" || k.E != "AQAB" || new(big.Int).SetBytes(n).Cmp(next.Keys[0].(*rsa.PublicKey).N) != 0 {
			t.Errorf("got %+v, %v, want the new key", k, err)
		}
	}
}
