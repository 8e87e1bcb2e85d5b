package region_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/store/storekey"
	"rekindle/test/lab/region"
	"rekindle/test/storm/witness/wait"
)

// The old store's fence is replicated over the lineage twice: beside a running master, and when no master is left.
func TestReplicatedFenceIsUndone(t *testing.T) {
	r, _, _ := start(t)
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	records, opened := r.Store(store)
	_, err := r.S3.Client().PutBucketVersioning(ctx, &s3.PutBucketVersioningInput{Bucket: new("rekindle-test"),
		VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled}})
	if err := errors.Join(opened, err, r.Group("master", region.MasterProfile, 1, []byte("store: "+store))); err != nil {
		t.Fatal(err)
	}

	write := func(record *etcd.Lineage) {
		data, err := json.Marshal(record)
		if err := errors.Join(err, r.WriteStore(ctx, store, storekey.Lineage("main"), data)); err != nil {
			t.Fatal(err)
		}
	}
	runs := func(generation int) (record *etcd.Lineage) {
		wait.Must(ctx, t, fmt.Sprint("generation ", generation, " with a backup"), func() (err error) {
			if record, _, err = etcd.ReadLineage(ctx, records, "main"); err != nil || record.Store != store {
				return errors.Join(err, fmt.Errorf("the record is %+v", record))
			}
			entries, err := backup.List(ctx, records, "main")
			if good := backup.Candidates(entries, etcd.AnyGeneration); len(good) == 0 || good[0].Generation != generation {
				return errors.Join(err, errors.New("it has no backup"))
			}
			return nil
		})
		return record
	}

	first, own := ready(ctx, t, r, "master"), runs(1)
	fence := own.Fenced(store)
	fence.Store, own.Origin = "s3://old", &etcd.Origin{Store: "s3://old"}
	write(own)
	write(fence)
	runs(1)

	if err := first.Stop(ctx); err != nil {
		t.Fatal(err)
	}
	write(fence)
	r.Cloud.Terminate(first.ID)
	ready(ctx, t, r, "master", first.ID)
	runs(2)
}
