package scripts

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"rekindle/test/lab/keyspace"
)

// etcdPatience is how long one request to etcd may take. Less fails on a busy machine; more
// delays a script that expects a refusal.
const etcdPatience = 20 * time.Second

// ask sends one request to the current instance's member of the main cluster, as an operator.
func (s script) ask(request func(context.Context, *clientv3.Client) error) error {
	if s.current == nil {
		return errors.New("no instance yet")
	}
	secure, err := keyspace.Identity(s.current.Node, keyspace.Operator)
	if err != nil {
		return err
	}

	endpoint := "https://" + net.JoinHostPort(s.Getenv("IP"), "2379")
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, TLS: secure, Logger: zap.NewNop()})
	if err != nil {
		return err
	}
	defer client.Close()

	ctx, cancel := context.WithTimeout(context.Background(), etcdPatience)
	defer cancel()
	return request(ctx, client)
}

// put writes a key.
func put(s script, args []string) error {
	if len(args) == 0 || len(args) > 2 {
		return errors.New("usage: put KEY [VALUE]")
	}
	return s.write(args[0], append(args, "v")[1])
}

func (s script) write(key, value string) error {
	return s.ask(func(ctx context.Context, c *clientv3.Client) error {
		_, err := c.Put(ctx, key, value)
		return err
	})
}

// fill writes keys of a megabyte each, and prints why etcd refused any of them.
func fill(s script, args []string) error {
	if len(args) != 1 {
		return errors.New("usage: fill MEGABYTES")
	}
	count, err := strconv.Atoi(args[0])
	if err != nil {
		return err
	}

	out, value := s.Stdout(), strings.Repeat("v", 1_000_000)
	for i := range count {
		if err := s.write(fmt.Sprintf("fill%03d", i), value); err != nil {
			fmt.Fprintln(out, err)
		}
	}
	return nil
}

// writable waits until etcd accepts a large write.
func writable(s script, _ []string) error {
	return retry(2*patience, func() error { return s.write("fill000", strings.Repeat("v", 1_000_000)) })
}

// keys prints etcd's keys, one a line. Given a key, it first waits until etcd has it. A member
// that does not answer is an error, so a script cannot take it for one without keys.
func keys(s script, args []string) error {
	var found []string
	list := func() error {
		return s.ask(func(ctx context.Context, c *clientv3.Client) error {
			answer, err := c.Get(ctx, "", clientv3.WithPrefix(), clientv3.WithKeysOnly())
			if err != nil {
				return err
			}

			found = nil
			for _, kv := range answer.Kvs {
				found = append(found, string(kv.Key))
			}
			if len(args) > 0 && !slices.Contains(found, args[0]) {
				return fmt.Errorf("etcd has %q, want %s", found, args[0])
			}
			return nil
		})
	}

	limit := time.Duration(0)
	if len(args) > 0 {
		limit = patience
	}
	if err := retry(limit, list); err != nil {
		return err
	}
	_, err := fmt.Fprintln(s.Stdout(), strings.Join(found, "\n"))
	return err
}

// retry calls try until it succeeds or the limit has passed, and at least once.
func retry(limit time.Duration, try func() error) error {
	for start := time.Now(); ; time.Sleep(250 * time.Millisecond) {
		err := try()
		if err == nil || time.Since(start) > limit {
			return err
		}
	}
}
