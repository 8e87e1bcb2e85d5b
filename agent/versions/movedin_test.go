package versions

import (
	"errors"
	"strings"
	"testing"

	"rekindle/agent/config"
	"rekindle/agent/store"
)

// The old API servers cannot read what the KMS provider writes.
func TestNoKMSBesideOldMasters(t *testing.T) {
	for moving, want := range map[bool]string{true: "none new", false: "new"} {
		asked := *config.Default()
		asked.Kubernetes.Version, asked.Kubernetes.EncryptionKeys = "1.37.3", []string{"new"}
		_, err := Record{}.Restrict(&asked, Node{Instance: "i-a", API: true, Moving: moving})
		if got := strings.Join(asked.Kubernetes.EncryptionKeys, " "); err != nil || got != want {
			t.Errorf("moving %t: got %q, %v, want %q", moving, got, err, want)
		}
	}
}

func TestEncryptionConfigStaysWhileItIsNeeded(t *testing.T) {
	const ref = config.Ref("s3:keys.yaml")
	ctx, records := t.Context(), store.NewDir(t.TempDir())
	if err := RecordRunning(ctx, records, "i-a", Server{Kubernetes: "1.37.3", EncryptionConfig: ref}, nil); err != nil {
		t.Fatal(err)
	}

	for _, used := range []bool{true, false, true} {
		errUse := RecordConfigUse(ctx, records, ref, used)
		record, errRead := Read(ctx, records)
		asked := *config.Default()
		asked.Kubernetes.Version = "1.37.3"
		refused, err := record.Restrict(&asked, Node{Instance: "i-b", API: true})
		if err = errors.Join(err, errUse, errRead); err != nil {
			t.Fatal(err)
		}
		if kept := asked.Kubernetes.EncryptionConfig == ref; kept != used || (len(refused) == 1) != used {
			t.Errorf("used %t: got %q and %v", used, asked.Kubernetes.EncryptionConfig, refused)
		}
	}
}

func TestEncryptionConfigIsNeededAgainWhenKMSIsSwitchedOff(t *testing.T) {
	const ref = config.Ref("s3:keys.yaml")
	ctx, records := t.Context(), store.NewDir(t.TempDir())
	errs := errors.Join(RecordConfigUse(ctx, records, ref, false),
		RecordRunning(ctx, records, "i-a", Server{Kubernetes: "1.37.3", Encryption: config.Unencrypted, EncryptionConfig: ref}, nil))
	if record, err := Read(ctx, records); errors.Join(err, errs) != nil || record.UnusedEncryptionConfig != "" {
		t.Errorf("got %+v, %v, %v, want the file in use", record, errs, err)
	}
}
