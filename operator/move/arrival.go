package move

import (
	"io"

	"rekindle/agent/store/storekey"
	"rekindle/operator/etcd/admin"
)

// AgainstAdopting compares the two control planes, and prints the result.
func AgainstAdopting(f Facts, out io.Writer) []admin.Objection {
	if f.Unreachable != nil {
		return []admin.Objection{{Why: "the old control plane cannot be compared with the new one: " + f.Unreachable.Error(),
			Remedy: "run this where the old API servers can be reached"}}
	}

	report := Assess(f)
	if report.Comparison == nil {
		return []admin.Objection{{Why: "the store lacks the cluster's keys or a publication", Remedy: "follow `rekindle move status`"}}
	}
	report.Comparison.Print(out)
	if report.Comparison.Blocked() {
		return []admin.Objection{{Why: "the new masters would differ from the old ones", Remedy: "correct what is marked BLOCKS, and publish again"}}
	}
	return nil
}

// AgainstImportingSecrets objects unless the published masters have the keys of encrypted Secrets. err is from reading the publication.
func AgainstImportingSecrets(ours Ours, err error) []admin.Objection {
	why := "no publication gives the masters the keys of the Secrets"
	switch {
	case err != nil:
		why = "the publication cannot be checked for the keys of the Secrets: " + err.Error()
	case ours.Config != nil && ours.Config.Kubernetes.EncryptionConfig != "":
		return nil
	}
	return []admin.Objection{{
		Why:    why,
		Remedy: "publish `kubernetes.encryptionConfig: s3:" + storekey.EncryptionConfig + "`. If the masters' user-data sets it, go on",
	}}
}
