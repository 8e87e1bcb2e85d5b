package main

import (
	"io"
	"slices"
	"strings"
	"testing"
)

func TestEtcdUsage(t *testing.T) {
	store := "dir://" + t.TempDir()
	for _, args := range [][]string{
		{"nonsense"}, {"list", "x"}, {"list", "--etcd", "other", "--store", store}, {"list", "--format", "xml", "--store", store},
		{"list", "--store", "ftp://x"}, {"list", "--region", "eu-central-1"}, {"members", "--format", "xml", "--store", store},
		{"verify", "--store", store}, {"restore", "--store", store}, {"restore", "--to", "/var/lib/etcd/main/data", "--store", store},
		{"restore", "--to", ".", "--store", store}, {"adopt", "--member", "x", "--store", store}, {"snapshot", "--store", store},
		{"clone", store}, {"failover"}, {"failover", "ftp://x"}, {"failover", store, "--old-store", store + "/"},
	} {
		t.Run(strings.Join(args, " "), func(t *testing.T) {
			var stderr strings.Builder
			command := root(io.Discard, &stderr)
			command.SetArgs(slices.Concat([]string{"etcd"}, args, []string{"--root", t.TempDir()}))
			if got := code(&stderr, command.ExecuteContext(t.Context())); got != exitUsage || stderr.Len() == 0 {
				t.Errorf("exit code %d, want 2; it said %q", got, stderr.String())
			}
		})
	}
}
