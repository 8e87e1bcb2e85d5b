package versions

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/store"
)

// Every API server can always decrypt every Secret.
func TestEncryption(t *testing.T) {
	now := time.Now()
	server := func(encryption string) Server { return Server{Kubernetes: "1.37.3", Encryption: encryption, Seen: now} }
	master := Node{Instance: "i-a", API: true, Ran: Server{Kubernetes: "1.37.3"}}
	encrypts := master
	encrypts.Ran.Encryption = "old"
	failing := master
	failing.KeyError = errors.New("AccessDeniedException")
	for _, c := range []struct {
		name        string
		record      Record
		node        Node
		asked, want string
		refused     int
	}{
		{"a new cluster", Record{}, master, "new", "new", 0},
		{"never asked for", Record{Servers: map[string]Server{"i-b": server("")}}, master, "", "", 0},
		{"others cannot read it", Record{Servers: map[string]Server{"i-a": server(""), "i-b": server("")}}, master, "new", "none new", 0},
		{"all others can", Record{Servers: map[string]Server{"i-a": server(""), "i-b": server("none")}}, master, "new", "new", 0},
		{"the only master", Record{Servers: map[string]Server{"i-a": server("")}}, master, "new", "new", 0},
		{"another one was gone for long", Record{Servers: map[string]Server{"i-b": {Kubernetes: "1.37.3", Seen: now.Add(-3 * time.Hour)}}}, master, "new", "new", 0},
		{"a node of etcd alone", Record{Servers: map[string]Server{"i-b": {Etcd: "3.6.17", Seen: now}}}, master, "new", "new", 0},
		{"another key", Record{EncryptionKeys: []string{"old"}, Servers: map[string]Server{"i-b": server("old")}}, encrypts, "new old", "new old", 0},
		{"the old key is left out", Record{EncryptionKeys: []string{"old"}}, encrypts, "new", "new old", 1},
		{"all keys are left out", Record{EncryptionKeys: []string{"old"}}, encrypts, "", "none old", 1},
		{"off", Record{EncryptionKeys: []string{"old"}}, encrypts, "none old", "none old", 0},
		{"off, and everything is decrypted", Record{}, encrypts, "", "", 0},
		{"the store is silent before a change", Fallback("i-a", master.Ran, nil), master, "new", "none new", 0},
		{"the store is silent after it", Fallback("i-a", encrypts.Ran, []string{"old"}), encrypts, "old", "old", 0},
		{"the store is silent, and all keys are left out", Fallback("i-a", encrypts.Ran, []string{"old"}), encrypts, "", "old", 0},
		{"the store is silent, and cannot record a new key", Fallback("i-a", encrypts.Ran, []string{"old"}), encrypts, "new old", "old", 0},
		{"the first key does not work", Record{}, failing, "new", "", 1},
		{"the next key does not work", Record{EncryptionKeys: []string{"old"}}, failing, "new old", "old", 1},
		{"it does not work, and the old one is left out", Record{EncryptionKeys: []string{"old"}}, failing, "new", "old", 1},
		{"off, with a key that was never tested", Record{EncryptionKeys: []string{"old"}}, encrypts, "none new old", "none old new", 0},
		{"a minion", Record{EncryptionKeys: []string{"old"}}, Node{}, "", "", 0},
	} {
		asked := *config.Default()
		asked.Kubernetes.Version, asked.Kubernetes.EncryptionKeys = "1.37.3", strings.Fields(c.asked)
		refused, err := c.record.Restrict(&asked, c.node)
		if got := strings.Join(asked.Kubernetes.EncryptionKeys, " "); err != nil || got != c.want || len(refused) != c.refused {
			t.Errorf("%s: %q, want %q; %v, %v", c.name, got, c.want, refused, err)
		}
	}
}

// The result of a scan drops neither a key that was reserved meanwhile nor one that an API server has begun to use.
func TestUpdateKeys(t *testing.T) {
	ctx, records := t.Context(), store.NewDir(t.TempDir())
	err := errors.Join(ReserveKey(ctx, records, "old"), ReserveKey(ctx, records, "reserved"),
		RecordRunning(ctx, records, "i-a", Server{Kubernetes: "1.37.3", Encryption: "used"}, nil),
		UpdateKeys(ctx, records, []string{"restored"}, []string{"old", "used"}))
	if err != nil {
		t.Fatal(err)
	}
	if r, err := Read(ctx, records); err != nil || !slices.Equal(r.EncryptionKeys, []string{"used", "reserved", "restored"}) {
		t.Errorf("%+v, %v", r, err)
	}
}
