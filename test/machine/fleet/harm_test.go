//go:build fleet

package fleet

import (
	"context"
	"os"
	"strings"
	"time"

	"rekindle/test/machine/nspawn"
)

// harm tests the checks themselves. It injects small faults into a healthy cluster, expects look to detect each, and undoes them.
func (f *fleet) harm() {
	minion, master := of(f.all(), "minion")[0], of(f.all(), "master")[0]
	key := f.writer.Key(0)
	on := func(m *machine, command string) func(context.Context) error {
		return func(ctx context.Context) error {
			_, err := m.Run(ctx, "sh", "-c", command)
			return err
		}
	}
	group := nspawn.UnifiedRoot() + "/machine-i-gone"
	for _, h := range []struct {
		found    string // expected in look's error
		do, undo func(ctx context.Context) error
	}{
		{"acknowledged and are not there", func(ctx context.Context) error { _, err := f.writer.Client.Delete(ctx, key); return err },
			func(ctx context.Context) error { _, err := f.writer.Client.Put(ctx, key, "0"); return err }},
		{"failed units: broken.service", on(minion, "systemd-run --quiet --wait --unit=broken false || true"), on(minion, "systemctl reset-failed")},
		{"etcd-gone.internal.demo", on(minion, "echo 10.61.0.99 etcd-gone.internal.demo >> /etc/hosts"),
			on(minion, "grep -v etcd-gone /etc/hosts > /tmp/hosts; cat /tmp/hosts > /etc/hosts")},
		{"machine-i-gone, a control group", func(context.Context) error { return os.Mkdir(group, 0o755) }, func(context.Context) error { return os.Remove(group) }},
		{"API server at", on(master, "pkill -STOP -f ^kube-apiserver"), on(master, "pkill -CONT -f ^kube-apiserver")},
	} {
		ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
		defer cancel()
		if err := h.do(ctx); err != nil {
			f.t.Fatal(err)
		}
		if err := f.look(ctx); err == nil || !strings.Contains(err.Error(), h.found) {
			f.t.Errorf("%q is not what a look finds: %v", h.found, err)
		}
		if err := h.undo(ctx); err != nil {
			f.t.Fatal(err)
		}
		f.await(ctx, "after "+h.found, f.look)
	}
}
