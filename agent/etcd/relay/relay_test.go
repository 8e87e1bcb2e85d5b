package relay_test

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"rekindle/agent/etcd/etcdtest"
	"rekindle/agent/etcd/relay"
)

// The scripts cover TLS, because a member's certificate stands for the relay there.
func TestClientsNoticeNothingWhenTheRelayCloses(t *testing.T) {
	member := etcdtest.Start(t, 1, etcdtest.Options{Plaintext: true}).Members[0]
	r, err := relay.Listen(t.Context(), relay.Options{Address: "127.0.0.1", To: member.Endpoint()})
	if err != nil {
		t.Fatal(err)
	}

	var direct atomic.Bool
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		if !direct.Load() {
			address = fmt.Sprint("127.0.0.1:", r.Port)
		}
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{member.ClientURL}, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(dial)}})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	writing, stop := context.WithCancel(t.Context())
	defer stop()
	var writers errgroup.Group
	for range 8 {
		writers.Go(func() (err error) {
			for err == nil && writing.Err() == nil {
				_, err = client.Put(t.Context(), "key", "value")
			}
			return err
		})
	}

	next, closedAt := int64(2), int64(0)
	for answer := range client.Watch(t.Context(), "key", clientv3.WithRev(next)) {
		for _, event := range answer.Events {
			if event.Kv.ModRevision != next {
				t.Fatalf("the watch got revision %d, want %d", event.Kv.ModRevision, next)
			}
			next++
		}
		if next > 50 && closedAt == 0 {
			direct.Store(true)
			r.Close()
			now, err := client.Get(t.Context(), "key")
			if err != nil {
				t.Fatal(err)
			}
			closedAt = now.Header.Revision
		}
		if closedAt > 0 && next > closedAt {
			break
		}
	}

	stop()
	if err := writers.Wait(); err != nil || closedAt == 0 || next <= closedAt {
		t.Errorf("got %v, and the watch ended at %d; want no error, and revision %d", err, next, closedAt)
	}
}
