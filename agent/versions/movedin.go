package versions

import (
	"context"
	"fmt"

	"rekindle/agent/config"
	"rekindle/agent/store"
)

// MarkMovedIn records that another tool has made the cluster.
func MarkMovedIn(ctx context.Context, records store.Records) error {
	return change(ctx, records, func(r *Record) (changed bool) {
		changed, r.MovedIn = !r.MovedIn, true
		return changed
	})
}

// restrictEncryptionConfig keeps kubernetes.encryptionConfig until a scan has found nothing that needs it.
func (r Record) restrictEncryptionConfig(k *config.Kubernetes) []error {
	if k.EncryptionConfig != "" || r.EncryptionConfig == "" || r.UnusedEncryptionConfig == r.EncryptionConfig {
		return nil
	}

	k.EncryptionConfig = r.EncryptionConfig
	return []error{fmt.Errorf("kubernetes.encryptionConfig: objects may still be encrypted with the keys in %s: keep it until the masters "+
		"have rewritten them under kubernetes.encryptionKeys", r.EncryptionConfig)}
}

// RecordConfigUse records whether anything in etcd needs the providers of an encryption configuration.
func RecordConfigUse(ctx context.Context, records store.Records, ref config.Ref, used bool) error {
	if used {
		ref = ""
	}
	return change(ctx, records, func(r *Record) (changed bool) {
		changed, r.UnusedEncryptionConfig = r.UnusedEncryptionConfig != ref, ref
		return changed
	})
}
