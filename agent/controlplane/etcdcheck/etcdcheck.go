// Package etcdcheck keeps a change from pointing an API server at an etcd without the cluster's objects.
//
// A trial cannot find that mistake. The API server would be healthy, and every kubelet that reached it would stop its pods. So a master
// looks into the new etcd before it asks for its turn. The UID of the namespace kube-system identifies a cluster.
package etcdcheck

import (
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"rekindle/agent/pki"
	"rekindle/agent/plan"
)

const manifestPath = "/etc/kubernetes/manifests/kube-apiserver.yaml"

// readTimeout is how long one etcd server may take to answer. A longer time delays a roll-out when a server is down.
const readTimeout = 5 * time.Second

// uid matches the first UID in an object, which is its own in each of the API server's encodings.
var uid = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// ReadFile returns the content of a file on the node.
type ReadFile func(path string) ([]byte, error)

// location is where an API server keeps its objects.
type location struct {
	servers                     []string
	prefix                      string
	certificate, key, authority string // paths
}

// CheckMove returns an error if the API server of next would use an etcd that lacks the objects that the one of now serves.
//
// A server that does not answer proves nothing. If it is the old one, the change may be the remedy. If it is a new one, the trial shows
// whether the API server reaches it.
func CheckMove(ctx context.Context, read ReadFile, now, next *plan.Plan) error {
	from, to := locate(now), locate(next)
	if slices.Equal(from.servers, to.servers) && from.prefix == to.prefix {
		return nil
	}

	want := from.anyUID(ctx, read)
	if want == "" {
		return nil
	}

	for _, server := range to.servers {
		got, err := to.clusterUID(ctx, read, server)
		if err == nil && got != want {
			return fmt.Errorf("the API server would use the etcd at %s, which does not have this cluster's namespace kube-system below %s: "+
				"correct etcd.endpoints, or the API server's flags --etcd-servers and --etcd-prefix", server, to.prefix)
		}
	}
	return nil
}

// Answers reports whether any of the etcd servers of a plan's API server serves a read before ctx ends.
func Answers(ctx context.Context, read ReadFile, want *plan.Plan) bool {
	ctx, found := context.WithCancel(ctx)
	defer found()

	l := locate(want)
	var answered atomic.Bool
	var asking sync.WaitGroup
	for _, server := range l.servers {
		asking.Go(func() {
			if _, err := l.clusterUID(ctx, read, server); err == nil {
				answered.Store(true)
				found()
			}
		})
	}
	asking.Wait()
	return answered.Load()
}

// Prefix returns the path in etcd below which a plan's API server keeps its objects.
func Prefix(want *plan.Plan) string { return locate(want).prefix }

// locate reads the flags of a plan's API server, so that patches and overlays count too. Without an API server there are no servers.
func locate(want *plan.Plan) location {
	l := location{prefix: "/registry"}
	at := slices.IndexFunc(want.Files, func(f plan.File) bool { return f.Path == manifestPath })
	var pod corev1.Pod
	if at < 0 || yaml.Unmarshal([]byte(want.Files[at].Content), &pod) != nil {
		return l
	}

	var words []string
	for _, container := range pod.Spec.Containers {
		words = slices.Concat(words, container.Command, container.Args)
	}
	for i, word := range words {
		flag, value, joined := strings.Cut(word, "=")
		if !joined && i+1 < len(words) {
			value = words[i+1]
		}
		switch flag {
		case "--etcd-servers": // a repeated list adds to the earlier one
			l.servers = append(l.servers, strings.Split(value, ",")...)
		case "--etcd-prefix":
			l.prefix = path.Join("/", value)
		case "--etcd-certfile":
			l.certificate = value
		case "--etcd-keyfile":
			l.key = value
		case "--etcd-cafile":
			l.authority = value
		}
	}
	return l
}

// anyUID returns the cluster's UID from the first server that answers, or "".
func (l location) anyUID(ctx context.Context, read ReadFile) string {
	for _, server := range l.servers {
		if id, err := l.clusterUID(ctx, read, server); err == nil {
			return id
		}
	}
	return ""
}

// clusterUID returns the UID of kube-system in one server, or "" if it has no such namespace.
func (l location) clusterUID(ctx context.Context, read ReadFile, server string) (id string, err error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()

	config := clientv3.Config{Context: ctx, Endpoints: []string{server}, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{grpc.WithNoProxy()}}
	if l.certificate != "" {
		config.TLS, err = pki.ClientTLS(read, l.certificate, l.key, l.authority)
		if err != nil {
			return "", err
		}
	}
	client, err := clientv3.New(config)
	if err != nil {
		return "", err
	}
	defer client.Close()

	answer, err := client.Get(ctx, path.Join(l.prefix, "namespaces/kube-system"))
	if err != nil || len(answer.Kvs) == 0 {
		return "", err
	}
	return string(uid.Find(answer.Kvs[0].Value)), nil
}
