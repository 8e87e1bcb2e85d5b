// Package oidc keeps the published keys of service account tokens current. STS reads them from S3 for IRSA, and refuses the tokens of a key
// that is not there.
package oidc

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"rekindle/agent/pki"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// Place returns the object that has a cluster's published keys, as s3://BUCKET/KEY, or "".
func Place(ctx context.Context, records store.Records) (string, error) {
	data, _, err := records.Get(ctx, storekey.PublishedKeys)
	if errors.Is(err, store.ErrAbsent) {
		return "", nil
	}
	return strings.TrimSpace(string(data)), err
}

// Remember records the place for later rotations. "" ends the publishing.
func Remember(ctx context.Context, records store.Records, place string) error {
	return store.Change(ctx, records, storekey.PublishedKeys, func([]byte) ([]byte, error) { return []byte(place + "\n"), nil })
}

// Objects is the part of S3 that Publish uses.
type Objects interface {
	GetObject(context.Context, *s3.GetObjectInput, ...func(*s3.Options)) (*s3.GetObjectOutput, error)
	GetObjectAcl(context.Context, *s3.GetObjectAclInput, ...func(*s3.Options)) (*s3.GetObjectAclOutput, error)
	PutObject(context.Context, *s3.PutObjectInput, ...func(*s3.Options)) (*s3.PutObjectOutput, error)
}

// maxSet limits what is read of the published object, in bytes.
const maxSet = 1 << 20

// Publish makes an existing object list exactly the authority's keys, and reports whether it had to write. The object must have one of
// these keys already, so that a mistyped place cannot overwrite another cluster's.
func Publish(ctx context.Context, objects Objects, place string, a *pki.Authority) (written bool, err error) {
	bucket, key, _ := strings.Cut(strings.TrimPrefix(place, "s3://"), "/")
	if !strings.HasPrefix(place, "s3://") || bucket == "" || key == "" {
		return false, fmt.Errorf("%q: write s3://BUCKET/PATH/openid/v1/jwks", place)
	}

	published, err := keyIDs(ctx, objects, bucket, key)
	if err != nil {
		return false, fmt.Errorf("%s: %w", place, err)
	}
	var wanted []string
	for _, public := range a.Keys {
		wanted = append(wanted, pki.KeyID(public))
	}
	switch {
	case !slices.ContainsFunc(wanted, func(id string) bool { return slices.Contains(published, id) }):
		return false, fmt.Errorf("%s has none of this cluster's keys: name the object that the tokens' issuer serves", place)
	case slices.Equal(slices.Sorted(slices.Values(published)), slices.Sorted(slices.Values(wanted))):
		return false, nil
	}

	set, err := a.JWKS()
	if err == nil {
		err = replace(ctx, objects, bucket, key, set)
	}
	if err != nil {
		return false, fmt.Errorf("%s: %w: allow s3:GetObjectAcl, s3:PutObject and s3:PutObjectAcl on it", place, err)
	}
	return true, nil
}

func keyIDs(ctx context.Context, objects Objects, bucket, key string) (ids []string, err error) {
	object, err := objects.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: &key})
	if err != nil {
		return nil, err
	}
	defer object.Body.Close()

	var set struct{ Keys []struct{ Kid string } }
	if err := json.NewDecoder(io.LimitReader(object.Body, maxSet)).Decode(&set); err != nil {
		return nil, fmt.Errorf("not a set of keys: %w", err)
	}
	for _, k := range set.Keys {
		ids = append(ids, k.Kid)
	}
	return ids, nil
}

const allUsers = "http://acs.amazonaws.com/groups/global/AllUsers"

// replace overwrites the object, and keeps it public. kOps gives it an ACL unless the bucket's policy is public, and a new version of an
// object inherits no ACL.
func replace(ctx context.Context, objects Objects, bucket, key string, set []byte) error {
	acl, err := objects.GetObjectAcl(ctx, &s3.GetObjectAclInput{Bucket: &bucket, Key: &key})
	if err != nil {
		return err
	}

	put := &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: bytes.NewReader(set), ContentType: new("application/json")}
	if slices.ContainsFunc(acl.Grants, func(g types.Grant) bool {
		return g.Grantee != nil && g.Grantee.URI != nil && *g.Grantee.URI == allUsers
	}) {
		put.ACL = types.ObjectCannedACLPublicRead
	}
	_, err = objects.PutObject(ctx, put)
	return err
}
