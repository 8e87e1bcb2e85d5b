// Command status times `rekindle status STORE` for a small cluster, and again after many minions have each reported trouble. That is the
// worst case: minions that are well leave nothing that the command reads.
//
// The master is a real agent on a simulated node. It prints a line for each number, `name value unit`.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"rekindle/agent/health/bulletin"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/test/bench"
	"rekindle/test/bench/simulated"
	"rekindle/test/fake/s3"
	"rekindle/test/lab/node"
	"rekindle/test/lab/region"
	"rekindle/test/lab/sharedapi"
)

const (
	store = "s3://rekindle-bench/status"
	runs  = 5
)

func main() { bench.Main("status", run, nil) }

func run(ctx context.Context, args []string) error {
	flags := pflag.NewFlagSet("status", pflag.ExitOnError)
	binary := flags.String("binary", "", "the rekindle binary; default: built from this checkout")
	minions := flags.Int("minions", 1000, "minions in trouble")
	latency := flags.Duration("latency", 30*time.Millisecond, "added to each request to S3, as from a laptop")
	if err := flags.Parse(args); err != nil {
		return err
	}

	api := sharedapi.Start("cn-north-1a")
	defer api.Close()
	return simulated.Run(ctx, simulated.Options{Binary: *binary, Store: store, Bake: api.Bake}, func(r *region.Region) error {
		if err := bootMaster(ctx, r); err != nil {
			return err
		}
		return measure(ctx, r, *minions, *latency)
	})
}

func bootMaster(ctx context.Context, r *region.Region) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	if err := r.Group("master", region.MasterProfile, 1, []byte("store: "+store+"\n")); err != nil {
		return err
	}
	masters, err := r.AwaitMembers(ctx, "master", 1)
	if err != nil {
		return err
	}
	return node.AllReady(ctx, masters)
}

func measure(ctx context.Context, r *region.Region, minions int, latency time.Duration) error {
	small, err := medianSeconds(ctx, r, latency, "master")
	if err != nil {
		return err
	}
	if err := postTroubles(ctx, r, minions); err != nil {
		return err
	}
	large, err := medianSeconds(ctx, r, latency, string(reasons.UnitFailed))
	if err != nil {
		return err
	}

	bench.Print("status_one_master", small, "s")
	bench.Print("status_minions_in_trouble", large, "s")
	bench.Print("status_ratio", large/small, "x")
	return nil
}

func postTroubles(ctx context.Context, r *region.Region, minions int) error {
	data, err := json.Marshal(bulletin.Bulletin{Version: bulletin.Version, Status: &status.Status{
		State: status.StateFailed, Reason: reasons.UnitFailed, Message: "kubelet.service: exit status 1", Identity: status.Identity{Role: "minion"},
	}})
	for i := 0; i < minions && err == nil; i++ {
		err = r.WriteStore(ctx, store, bulletin.TroubleKey(fmt.Sprintf("i-%017x", i), time.Now(), false), data)
	}
	return err
}

// medianSeconds times the command, whose output must contain want.
func medianSeconds(ctx context.Context, r *region.Region, latency time.Duration, want string) (float64, error) {
	slow := r.S3.Faults().Add(s3.Fault{Do: s3.Latency(latency)})
	defer slow.Remove()

	var took []time.Duration
	for range runs {
		var out strings.Builder
		begun := time.Now()
		err := r.Status(ctx, store, &out)
		took = append(took, time.Since(begun))
		if _, verdict := errors.AsType[*exec.ExitError](err); err != nil && !verdict || !strings.Contains(out.String(), want) {
			return 0, errors.Join(err, fmt.Errorf("want %s in:\n%s", want, &out))
		}
	}
	return bench.Median(took, time.Duration.Seconds), nil
}
