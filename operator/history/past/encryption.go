package past

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/agent/versions"
)

// StoredEncryptionConfig returns the file of kubernetes.encryptionConfig, if that is in the store.
func StoredEncryptionConfig(ctx context.Context, records store.Records) ([]byte, error) {
	runs, _ := versions.Read(ctx, records) // without it, the place of `pki import` is tried
	key, inS3 := strings.CutPrefix(cmp.Or(string(runs.EncryptionConfig), "s3:"+storekey.EncryptionConfig), "s3:")
	if !inS3 || strings.HasPrefix(key, "//") {
		return nil, fmt.Errorf("%s is not in the store", runs.EncryptionConfig)
	}
	data, _, err := records.Get(ctx, key)
	return data, err
}
