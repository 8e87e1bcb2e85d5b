// Command restore measures the time and resources rekindle needs to restore an etcd data directory from S3. The baseline is the manual
// procedure: download the snapshot with the AWS SDK's transfer manager, then run `etcdutl snapshot restore` with the same revision bump.
// Both read from the same local server and write to the same disk. Each result is the median of interleaved runs, printed as "name value
// unit".
//
// The command re-executes itself for parts that need their own process: "serve" is the S3 server, and "ours", "download", "etcdutl" and
// "import" are the measured steps. The last is `rekindle etcd import` of the same snapshot. The database is generated once and cached as objects on that server.
package main

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/spf13/pflag"

	"rekindle/test/bench"
	"rekindle/test/bench/s3server"
)

func main() {
	bench.Main("restore", run, map[string]bench.Run{
		"serve": s3server.Part, "ours": ours, "download": download, "etcdutl": etcdutl, "import": importSnapshot,
	})
}

// setup holds the settings derived from the flags.
type setup struct {
	keys, size  int // keys in the database, bytes of each value
	runs        int
	cache, work string
	profile     string
}

func run(ctx context.Context, args []string) error {
	flags := pflag.NewFlagSet("restore", pflag.ContinueOnError)
	mib := flags.Int("size", 2048, "size of the database, MiB; a key for every 2 KiB")
	var s setup
	flags.IntVar(&s.runs, "runs", 3, "runs of each")
	flags.StringVar(&s.cache, "cache", "../out/bench-restore", "where the database is kept for the next time")
	flags.StringVar(&s.profile, "cpuprofile", "", "where the last restore writes its CPU profile")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *mib < 1 || s.runs < 1 {
		return fmt.Errorf("--size %d, --runs %d: must be at least 1", *mib, s.runs)
	}
	s.keys, s.size = *mib<<20/perKey, valueSize
	var err error
	if s.cache, err = filepath.Abs(filepath.Join(s.cache, fmt.Sprint(*mib))); err != nil {
		return err
	}
	if s.profile != "" {
		if s.profile, err = filepath.Abs(s.profile); err != nil {
			return err
		}
	}
	s.work = filepath.Join(s.cache, "work")
	return benchmark(ctx, s)
}
