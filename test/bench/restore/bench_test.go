package main

import (
	"path/filepath"
	"strings"
	"testing"

	"rekindle/test/bench/benchtest"
)

func TestMain(m *testing.M) { benchtest.Main(m, main) }

// TestBench checks that the benchmark runs end to end, finds rekindle's and etcdutl's results equal, and prints its metrics. The second
// run uses the cached database.
func TestBench(t *testing.T) {
	cache := t.TempDir()
	for range 2 {
		out := benchtest.Run(t, []string{"--size", "24", "--runs", "1", "--cache", cache},
			"restore_seconds", "restore_etcdutl_seconds", "restore_download_seconds", "restore_ratio_vs_etcdutl", "restore_peak_rss_mb",
			"restore_db_mib", "restore_keys", "import_seconds", "import_peak_rss_mb")
		if !strings.Contains(out, "restore_keys 12289.00 keys") { // 24 MiB at 2 KiB per key, plus the revision bump's key
			t.Errorf("not all keys:\n%s", out)
		}
	}
	left, err := filepath.Glob(filepath.Join(cache, "24", "work", "*"))
	if err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}
