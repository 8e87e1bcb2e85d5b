package kms

import (
	"fmt"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// Only the last revision of each Secret counts, so a key that was replaced or whose Secret was deleted is not needed.
func TestDataKeys(t *testing.T) {
	under := func(key string) []byte {
		value := []byte(kmsPrefix)
		for number, text := range []string{"data", key, "data key of " + key} {
			value = protowire.AppendString(protowire.AppendTag(value, protowire.Number(number+1), protowire.BytesType), text)
		}
		return value
	}
	revisions := []*mvccpb.KeyValue{
		{Key: []byte("a"), Value: under("replaced")}, {Key: []byte("b"), Value: under("deleted")}, {Key: []byte("c"), Value: under("decrypted")},
		{Key: []byte("a"), Value: under("current")}, {Key: []byte("b")}, {Key: []byte("c"), Value: []byte("plain")},
		{Key: []byte("d"), Value: []byte("k8s:enc:aescbc:v1:k:sealed")},
	}

	path := filepath.Join(t.TempDir(), "db")
	db, err := bbolt.Open(path, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		keys, err := tx.CreateBucket([]byte("key"))
		for i := 0; err == nil && i < len(revisions); i++ {
			stored, _ := proto.Marshal(revisions[i])
			err = keys.Put([]byte{byte(i)}, stored)
		}
		return err
	})
	if closeErr := db.Close(); err != nil || closeErr != nil {
		t.Fatal(err, closeErr)
	}

	found, err := DataKeys(path)
	if got, want := fmt.Sprintf("%s", found), "map[current:data key of current kubernetes.encryptionConfig:]"; err != nil || got != want {
		t.Errorf("%s, error %v; want %s", got, err, want)
	}
}
