package probe

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"

	"rekindle/agent/kubelet"
	"rekindle/agent/node"
	"rekindle/agent/pki"
)

// maxClockSkew is how far the clock may be off. AWS allows five minutes, but certificates and tokens are valid to the second.
const maxClockSkew = 30 * time.Second

// clock compares the machine's time with that of the store.
func (m *Machine) clock(ctx context.Context) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, m.Time, nil)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnknown, err)
	}
	// With a badly skewed clock no certificate verifies. The request reveals nothing, and a forged response causes at most a warning.
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}} //nolint:gosec // see above
	m.TimeRoute.Apply(transport)
	client := http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	sent := time.Now()
	response, err := client.Do(request)
	if err != nil {
		return fmt.Errorf("%w: cannot get the time from the store: %w", ErrUnknown, err)
	}
	defer response.Body.Close()
	reference, err := http.ParseTime(response.Header.Get("Date"))
	if err != nil {
		return fmt.Errorf("%w: cannot get the time from the store: %w", ErrUnknown, err)
	}
	return checkSkew(sent, time.Now(), reference)
}

// checkSkew compares the store's time with the local times of the request and the response.
func checkSkew(sent, received, reference time.Time) error {
	// Use only the wall clock, and allow for the Date header's one-second resolution.
	sent, received, reference = sent.Round(0), received.Round(0), reference.Add(time.Second/2)
	if reference.After(sent.Add(-maxClockSkew)) && reference.Before(received.Add(maxClockSkew)) {
		return nil
	}
	way, by := "behind", reference.Sub(received)
	if by < 0 {
		way, by = "ahead of", sent.Sub(reference)
	}
	return fmt.Errorf("the clock is %s %s the store's", by.Round(time.Minute/2), way)
}

// maxStalledPercent is the failure threshold: the percentage of the last five minutes in which all processes waited for memory.
const maxStalledPercent = 25

// memory reports a machine that is thrashing. The kubelet evicts pods earlier if it can.
func (m *Machine) memory(context.Context) error {
	data, err := m.Host.Read("/proc/pressure/memory")
	if err != nil {
		return fmt.Errorf("%w: the kernel does not report memory pressure (psi=1): %w", ErrUnknown, err)
	}
	return pressure(string(data))
}

// pressure reads lines such as "full avg10=0.00 avg60=0.00 avg300=0.00 total=0".
func pressure(text string) error {
	for line := range strings.Lines(text) {
		if rest, ok := strings.CutPrefix(line, "full "); ok {
			_, rest, _ = strings.Cut(rest, "avg300=")
			share, _, _ := strings.Cut(rest, " ")
			now, err := strconv.ParseFloat(share, 64)
			if err != nil {
				return fmt.Errorf("%w: /proc/pressure/memory: %w", ErrUnknown, err)
			}
			if now >= maxStalledPercent {
				return fmt.Errorf("all processes waited for memory for more than %d %% of the last five minutes", maxStalledPercent)
			}
			return nil
		}
	}
	return fmt.Errorf("%w: /proc/pressure/memory has no `full` line", ErrUnknown)
}

const containerdSocket = "/run/containerd/containerd.sock"

// containerd calls the gRPC health service. Connecting is not enough, because the kernel accepts connections for a hung process.
func (m *Machine) containerd(ctx context.Context) error {
	conn, err := grpc.NewClient("unix://"+containerdSocket, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	defer conn.Close()
	answer, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, new(grpc_health_v1.HealthCheckRequest))
	if err != nil {
		return fmt.Errorf("%s: %w", containerdSocket, err)
	}
	if answer.Status != grpc_health_v1.HealthCheckResponse_SERVING {
		return fmt.Errorf("%s: %s", containerdSocket, answer.Status)
	}
	return nil
}

// kubelet probes the health endpoint set in the kubelet's configuration.
func (m *Machine) kubelet(ctx context.Context) error {
	url, err := m.kubeletURL()
	if err != nil {
		return fmt.Errorf("%w: the kubelet's configuration: %w", ErrUnknown, err)
	}
	return node.Probe(ctx, url, nil)
}

func (m *Machine) kubeletURL() (string, error) {
	at := struct {
		Address string `json:"healthzBindAddress"`
		Port    int    `json:"healthzPort"`
	}{"127.0.0.1", 10248}
	if err := kubelet.ReadConfig(m.Host, &at); err != nil {
		return "", err
	}
	if at.Port == 0 {
		return "", errors.New("healthzPort is 0")
	}
	return "http://" + net.JoinHostPort(at.Address, strconv.Itoa(at.Port)) + "/healthz", nil
}

// podNetwork checks that pods can get an address and have a route out. Package overlay handles routes to other nodes' pods and has its
// own warning.
func (m *Machine) podNetwork(context.Context) error {
	var errs []error
	names, err := m.Host.List("/etc/cni/net.d")
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnknown, err)
	}
	isConfig := func(name string) bool {
		return slices.Contains([]string{".conflist", ".conf", ".json"}, path.Ext(name))
	}
	if !slices.ContainsFunc(names, isConfig) {
		errs = append(errs, errors.New("/etc/cni/net.d has no CNI configuration"))
	}
	if !hasDefaultRoute(m.Host.Read) {
		errs = append(errs, errors.New("the machine has no default route"))
	}
	return errors.Join(errs...)
}

// hasDefaultRoute reports whether the kernel has a default route. It ignores the IPv6 reject route on the loopback device.
func hasDefaultRoute(read func(string) ([]byte, error)) bool {
	v4, _ := read("/proc/net/route")
	for line := range strings.Lines(string(v4)) {
		if f := strings.Fields(line); len(f) > 7 && f[1] == "00000000" && f[7] == "00000000" {
			return true
		}
	}
	v6, _ := read("/proc/net/ipv6_route")
	for line := range strings.Lines(string(v6)) {
		f := strings.Fields(line)
		isDefault := len(f) > 9 && strings.Trim(f[0], "0") == "" && f[1] == "00"
		if isDefault && f[9] != "lo" {
			return true
		}
	}
	return false
}

// certificates reports expired or otherwise invalid certificates. It ignores certificates that are only due for renewal, because the agent
// renews them.
func (m *Machine) certificates(context.Context) error {
	found, err := pki.Scan(m.Host, time.Now())
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnknown, err)
	}
	var errs []error
	for _, c := range slices.Concat(found.Certificates, found.Authorities) {
		if c.State == pki.Bad {
			errs = append(errs, fmt.Errorf("%s: %s", c.Path, c.Problem))
		}
	}
	return errors.Join(errs...)
}
