package kms

import (
	"bytes"
	"cmp"
	"context"
	"path"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"

	"rekindle/agent/config"
	"rekindle/agent/node"
	"rekindle/agent/pki"
)

// How the API server stores what it encrypts (apiserver, encryptionconfig and kmsv2/v2/api.proto). The last part of kmsPrefix is the provider's name
// in /etc/kubernetes/encryption/config.yaml.
const (
	encryptedPrefix = "k8s:enc:"
	kmsPrefix       = encryptedPrefix + "kms:v2:rekindle:"
	fieldData       = 1 // of EncryptedObject
	fieldKeyID      = 2
	fieldDataKey    = 3 // encrypted by that key
)

// unknown stands for the key of a Secret that another provider encrypted.
const unknown = "unknown"

// keyOf returns the KMS key of a value in etcd, or config.Unencrypted.
func keyOf(value []byte) string {
	rest, byPlugin := bytes.CutPrefix(value, []byte(kmsPrefix))
	if !byPlugin && !bytes.HasPrefix(value, []byte(encryptedPrefix)) {
		return config.Unencrypted
	}
	if key := field(rest, fieldKeyID); byPlugin && len(key) > 0 {
		return string(key)
	}
	return unknown
}

// field returns a field of an EncryptedObject, or nil.
func field(object []byte, wanted protowire.Number) []byte {
	for len(object) > 0 {
		number, kind, n := protowire.ConsumeTag(object)
		if n < 0 {
			return nil
		}
		object = object[n:]
		if number == wanted && kind == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(object)
			return value
		}
		if n = protowire.ConsumeFieldValue(number, kind, object); n < 0 {
			return nil
		}
		object = object[n:]
	}
	return nil
}

// secret names a Secret.
type secret struct{ namespace, name string }

// pageSize is how many Secrets are read at once. Each can be up to 1 MiB.
const pageSize = 50

// scan counts the Secrets in etcd by key, at one revision, and returns those that do not have the wanted key.
func scan(ctx context.Context, etcd clientv3.KV, prefix, wanted string) (found map[string]int, stale []secret, err error) {
	prefix = path.Join("/", prefix, "secrets") + "/"
	end, from, revision := clientv3.GetPrefixRangeEnd(prefix), prefix, int64(0)
	for found = map[string]int{}; ; {
		answer, err := etcd.Get(ctx, from, clientv3.WithRange(end), clientv3.WithLimit(pageSize), clientv3.WithRev(revision))
		if err != nil {
			return nil, nil, err
		}
		for _, kv := range answer.Kvs {
			key := keyOf(kv.Value)
			found[key]++
			settled := key == wanted || key == unknown && wanted == config.Unencrypted // kubernetes.encryptionConfig still encrypts
			if namespace, name, ok := strings.Cut(strings.TrimPrefix(string(kv.Key), prefix), "/"); ok && !settled {
				stale = append(stale, secret{namespace, name})
			}
			from = string(kv.Key) + "\x00"
		}
		if !answer.More {
			return found, stale, nil
		}
		revision = cmp.Or(revision, answer.Header.Revision)
	}
}

// dial connects to etcd as the API server of this node does.
func dial(ctx context.Context, b *node.Base, s Settings) (*clientv3.Client, error) {
	c := clientv3.Config{Context: ctx, Endpoints: s.Endpoints, DialTimeout: 5 * time.Second, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithNoProxy()}}
	var err error
	if !s.Plaintext {
		const pair = "/etc/kubernetes/pki/apiserver-etcd-client"
		c.TLS, err = pki.ClientTLS(b.Host.Read, pair+".crt", pair+".key", node.AuthorityFiles[pki.Etcd])
	}
	if err != nil {
		return nil, err
	}
	return clientv3.New(c)
}
