package status_test

import (
	"encoding/json"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	. "rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/agent/status/statustest"
)

func TestRecorderIdentity(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s.json")
	synctest.Test(t, func(t *testing.T) {
		b := NewRecorder(path, "v1", nil)
		want := statustest.Full()
		authorities, certificates := slices.Clone(want.Authorities), slices.Clone(want.Certificates)
		b.SetAuthorities(authorities)
		b.SetCertificates(certificates)
		authorities[0].Name, certificates[0].Path = "changed", "changed" // must not affect the recorder's copy
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
		s := ReadFile(t, path)
		if diff := cmp.Diff(want.Authorities, s.Authorities); diff != "" {
			t.Errorf("authorities (-want +got):\n%s", diff)
		}
		if diff := cmp.Diff(want.Certificates, s.Certificates); diff != "" {
			t.Errorf("certificates (-want +got):\n%s", diff)
		}
	})
}

func TestRecorderJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewRecorder(filepath.Join(t.TempDir(), "s.json"), "v1", nil)
		defer b.Close()
		b.JoinServing("[::]:3988")
		b.Joined("Granted", "i-1")
		b.Joined("Replayed", "i-2")
		before := b.Snapshot()
		time.Sleep(time.Second)
		b.Joined("Replayed", "i-3")
		b.Joined("BadCSR", "\x1b[2J"+strings.Repeat("i", 1<<10))
		b.Joined("Granted", "i-5")
		want := &JoinServer{Listen: "[::]:3988", Granted: 2, Refused: map[string]int{"Replayed": 2, "BadCSR": 1},
			Last: Refusal{"BadCSR", "[2J" + strings.Repeat("i", InstanceIDLimit-6) + "...", time.Now()}}
		if diff := cmp.Diff(want, b.Snapshot().Join); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
		if before.Join.Granted != 1 || before.Join.Refused["Replayed"] != 1 {
			t.Errorf("a snapshot changed: %+v", before.Join)
		}

		b.JoinOff(reasons.Fail(reasons.ApplyFailed, "free the port", errors.New("listen: address already in use")))
		s := b.Snapshot()
		if s.Join.Listen != "" || s.Join.Granted != 2 || len(s.Warnings) != 1 || s.Warnings[0].Reason != reasons.JoinNotServed ||
			s.Warnings[0].Hint != "free the port" || s.Warnings[0].Message != "listen: address already in use" {
			t.Errorf("off: %+v, %+v", s.Join, s.Warnings)
		}
		since := s.Warnings[0].Since
		time.Sleep(time.Second)
		b.JoinOff(errors.New("listen: address already in use"))
		if w := b.Snapshot().Warnings; len(w) != 1 || !w[0].Since.Equal(since) {
			t.Errorf("the same again: %+v", w)
		}
		b.JoinOff(errors.New("no certificate"))
		if w := b.Snapshot().Warnings; len(w) != 1 || w[0].Message != "no certificate" || w[0].Hint != reasons.JoinNotServed.Hint() {
			t.Errorf("another reason: %+v", w)
		}
		b.JoinServing(":3988")
		if s := b.Snapshot(); s.Join.Listen != ":3988" || len(s.Warnings) != 0 {
			t.Errorf("serving again: %+v, %+v", s.Join, s.Warnings)
		}
		b.JoinOff(errors.New("x"))
		b.JoinOff(nil)
		if s := b.Snapshot(); s.Join != nil || len(s.Warnings) != 0 {
			t.Errorf("no master any more: %+v, %+v", s.Join, s.Warnings)
		}
	})
}

// "refused" is always a JSON object, so scripts can index it.
func TestJoinWithoutRefusals(t *testing.T) {
	b := NewRecorder(filepath.Join(t.TempDir(), "s.json"), "v1", nil)
	defer b.Close()
	b.JoinServing(":3988")
	data, err := json.Marshal(b.Snapshot().Join)
	if want := `{"listen":":3988","granted":0,"refused":{}}`; err != nil || string(data) != want {
		t.Errorf("%s, %v", data, err)
	}
}

func TestRecorderSetWarnings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewRecorder(filepath.Join(t.TempDir(), "s.json"), "v1", nil)
		defer b.Close()
		began := time.Now()
		b.Warn(reasons.DriftRepaired, "", "/etc/hosts")
		b.SetWarnings(reasons.CertificateNotRenewed, "", "apiserver: no turn", "peer: https://user:hunter2@kms/ says no")
		time.Sleep(time.Minute)
		b.SetWarnings(reasons.CertificateNotRenewed, "", "peer: https://user:hunter2@kms/ says no", "front-proxy: no turn")
		want := []Warning{
			{reasons.DriftRepaired, "/etc/hosts", reasons.DriftRepaired.Hint(), began},
			{reasons.CertificateNotRenewed, "peer: https://[redacted]@kms/ says no", reasons.CertificateNotRenewed.Hint(), began},
			{reasons.CertificateNotRenewed, "front-proxy: no turn", reasons.CertificateNotRenewed.Hint(), began.Add(time.Minute)},
		}
		if diff := cmp.Diff(want, b.Snapshot().Warnings); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
		b.SetWarnings(reasons.CertificateNotRenewed, "") // all were renewed
		if w := b.Snapshot().Warnings; len(w) != 1 || w[0].Reason != reasons.DriftRepaired {
			t.Errorf("renewed: %+v", w)
		}
	})
}
