package probe

import (
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"rekindle/agent/node"
)

func TestClock(t *testing.T) {
	now := time.Now()
	for _, c := range []struct {
		told time.Duration // offset of the store's clock from the local one
		want string
	}{{0, ""}, {-20 * time.Second, ""}, {20 * time.Second, ""},
		{10 * time.Minute, "the clock is 10m0s behind the store's"}, {-time.Hour, "the clock is 1h0m0s ahead of the store's"}} {
		if err := checkSkew(now, now.Add(100*time.Millisecond), now.Add(c.told).Truncate(time.Second)); err == nil && c.want != "" || err != nil && err.Error() != c.want {
			t.Errorf("%s: %v, want %q", c.told, err, c.want)
		}
	}
}

// The clock check reads the time even from an error response. If the store is unreachable, the result is unknown.
func TestClockOfAStore(t *testing.T) {
	says := time.Now()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", says.UTC().Format(http.TimeFormat))
		w.WriteHeader(http.StatusForbidden)
	}))
	m := &Machine{Time: server.URL}
	if err := m.clock(t.Context()); err != nil {
		t.Error(err)
	}
	says = says.Add(time.Hour)
	if err := m.clock(t.Context()); err == nil || errors.Is(err, ErrUnknown) {
		t.Errorf("an hour off: %v", err)
	}
	server.Close()
	if err := m.clock(t.Context()); !errors.Is(err, ErrUnknown) {
		t.Errorf("a store that is away: %v", err)
	}
}

// kubeletURL honours the operator's drop-in files, which override the kubelet's main configuration.
func TestWhereTheKubeletAnswers(t *testing.T) {
	for name, c := range map[string]struct{ config, operator, want string }{
		"defaults":       {"kind: KubeletConfiguration\n", "", "http://127.0.0.1:10248/healthz"},
		"the role's":     {"healthzBindAddress: 10.0.0.1\n", "maxPods: 20\n", "http://10.0.0.1:10248/healthz"},
		"the operator's": {"healthzBindAddress: 10.0.0.1\n", "healthzBindAddress: \"::1\"\nhealthzPort: 10350\n", "http://[::1]:10350/healthz"},
		"off":            {"kind: KubeletConfiguration\n", "healthzPort: 0\n", ""},
	} {
		m := &Machine{Base: node.New(t.TempDir(), "v1", nil, slog.New(slog.DiscardHandler), true)}
		for path, text := range map[string]string{"/var/lib/kubelet/config.yaml": c.config, "/etc/kubernetes/kubelet.conf.d/50-operator.conf": c.operator} {
			real := filepath.Join(m.Host.Root(), path)
			if err := errors.Join(os.MkdirAll(filepath.Dir(real), 0o755), os.WriteFile(real, []byte(text), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := m.kubeletURL(); got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%s: %q, %v, want %q", name, got, err, c.want)
		}
	}
}

func TestPressure(t *testing.T) {
	for text, want := range map[string]string{
		"some avg10=9.00 avg60=9.00 avg300=90.00 total=9\nfull avg10=90.00 avg60=80.00 avg300=24.99 total=12\n": "ok",
		"some avg10=0.00 avg60=0.00 avg300=0.00 total=0\nfull avg10=0.00 avg60=0.00 avg300=25.00 total=12\n":    "failed",
		"some avg10=0.00\n": "unknown",
		"full nonsense\n":   "unknown",
	} {
		if err := pressure(text); (err == nil) != (want == "ok") || errors.Is(err, ErrUnknown) != (want == "unknown") {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}

func TestFull(t *testing.T) {
	for _, c := range []struct {
		disk unix.Statfs_t
		full bool
	}{
		{unix.Statfs_t{Bsize: 4096, Bavail: 1 << 20, Files: 1 << 20, Ffree: 1 << 19}, false},
		{unix.Statfs_t{Bsize: 4096, Bavail: 1 << 20}, false}, // btrfs
		{unix.Statfs_t{Bsize: 4096, Bavail: 1 << 10, Files: 1 << 20, Ffree: 1 << 19}, true},
		{unix.Statfs_t{Bsize: 4096, Bavail: 1 << 20, Files: 1 << 20, Ffree: 10}, true},
	} {
		if err := full(c.disk); (err != nil) != c.full {
			t.Errorf("%+v: %v", c.disk, err)
		}
	}
}

func TestDefaultRoute(t *testing.T) {
	const head = "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n"
	const reject = "00000000000000000000000000000000 00 00000000000000000000000000000000 00 00000000000000000000000000000000 ffffffff 00000001 00000000 00200200       lo\n"
	for name, c := range map[string]struct {
		v4, v6 string
		has    bool
	}{
		"v4":   {head + "ens5\t00000000\t0120000A\t0003\t0\t0\t512\t00000000\t0\t0\t0\n", reject, true},
		"v6":   {head, "00000000000000000000000000000000 00 00000000000000000000000000000000 00 fe800000000000000000000000000001 00000400 00000001 00000000 00000003     ens5\n", true},
		"none": {head + "ens5\t0020000A\t00000000\t0001\t0\t0\t512\t00F0FFFF\t0\t0\t0\n", reject, false},
	} {
		read := func(path string) ([]byte, error) {
			return []byte(map[string]string{"/proc/net/route": c.v4, "/proc/net/ipv6_route": c.v6}[path]), nil
		}
		if got := hasDefaultRoute(read); got != c.has {
			t.Errorf("%s: %t", name, got)
		}
	}
}

func TestServiceAddress(t *testing.T) {
	if got := ServiceAddress([]string{"127.96.0.0/12", "fd00::/108"}); got.String() != "127.96.0.1:443" {
		t.Errorf("got %s, want 127.96.0.1:443", got)
	}
}
