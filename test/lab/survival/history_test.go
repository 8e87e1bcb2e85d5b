package survival

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store/storekey"
	"rekindle/test/fake/s3"
)

// The only master cannot store a segment, and then dies during its upload. Its successor joins those deltas.
func TestMasterDiesWhileJoiningDeltas(t *testing.T) {
	survive(t, Shape{Masters: 1, Long: true, Config: "etcd: {backup: {interval: 1m}}\n"}, func(ctx context.Context, c *Cluster) {
		fault := s3.Fault{Method: http.MethodPut, Path: "/" + bucket + "/" + prefix + "/" + storekey.History("main") + "*", Do: s3.Deny}
		denied := c.S3.Faults().Add(fault)
		first := c.Ready(ctx, 1)
		c.Stored(ctx, 1)
		written, err := c.Client(first...).Put(ctx, "/registry/configmaps/shop/prices", `{"kind":"ConfigMap"}`)
		if err != nil {
			t.Fatal(err)
		}
		c.Stored(ctx, written.Header.Revision)
		c.Says(ctx, first[0], "a warning", func(s *status.Status, _ *status.Etcd) bool {
			return slices.ContainsFunc(s.Warnings, func(w status.Warning) bool { return w.Reason == reasons.EtcdHistoryFailing })
		})

		fault.Do = s3.Latency(time.Minute)
		held := c.S3.Faults().Add(fault)
		denied.Remove()
		c.Await(ctx, "an upload is under way", func() error { return atLeast(held.Hits(), 1) })
		c.End(first...)
		held.Remove()

		records, err := c.Store(store)
		if err != nil {
			t.Fatal(err)
		}
		c.Converge(ctx, 1)
		c.Await(ctx, "a segment", func() error {
			segments, err := records.Blobs(ctx, storekey.History("main"))
			return errors.Join(err, atLeast(len(segments), 1))
		})
		said, err := c.Command(ctx, "history", "cm/prices", "-n", "shop", "--store", store)
		if err != nil || strings.Count(said, "created") != 1 || strings.Contains(said, "passed over") {
			t.Errorf("got %v and\n%s\nwant the one write", err, said)
		}
	})
}
