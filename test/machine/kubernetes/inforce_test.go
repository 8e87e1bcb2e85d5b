//go:build kubernetes

package main

import (
	"context"
	"fmt"
	"strings"

	"rekindle/test/machine/nspawn"
)

// hardenImage turns forwarding off, as the CIS benchmarks for Linux have a base image do.
func hardenImage(m *nspawn.Options) error {
	if m.Files == nil {
		m.Files = map[string]string{}
	}
	m.Files["/etc/sysctl.d/99-hardened.conf"] = "net.ipv4.ip_forward = 0\n"
	return nil
}

// taint is a setting for a taint that keeps no pod away.
func taint(key string) string {
	return "node: {taints: [{key: " + key + ", effect: PreferNoSchedule}]}\n"
}

func bothTaints(ctx context.Context, w *world) error {
	out, err := w.Kubectl(ctx, "get", "nodes", "-o", "jsonpath={.items[*].spec.taints[*].key}")
	if err == nil && (strings.Count(out, "published") != w.size || strings.Count(out, "user-data") != w.size) {
		err = fmt.Errorf("got the taints %q, want both on each of %d Nodes", out, w.size)
	}
	return err
}

// readBack changes a planned value by hand, in the machine's own network namespace.
func readBack(ctx context.Context, w *world) error {
	const script = `f=/proc/sys/net/ipv4/ip_forward; echo 0 >$f; rekindle health; echo 1 >$f`
	out, err := w.Machines()[0].Run(ctx, "sh", "-c", script)
	if err == nil && !strings.Contains(out, "net.ipv4.ip_forward is 0, but 80-kubernetes.conf sets 1") {
		err = fmt.Errorf("`rekindle health` does not name the setting:\n%s", out)
	}
	return err
}
