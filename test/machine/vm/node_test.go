//go:build vm

package vm

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"rekindle/test/fake/cloud"
	"rekindle/test/machine/vm/qemu"
)

// node is an instance and its machine.
type node struct {
	*guest
	options qemu.Options

	mu      sync.Mutex
	machine *qemu.Machine
	began   time.Time // start of this boot
	events  []event   // seen during this boot
	changed chan struct{}
	cut     func(event) bool // reports whether to cut the power at an event; nil means never
}

// event is a console line or an observed request.
type event struct {
	after time.Duration // since the machine was turned on
	text  string
}

// launch creates an instance in c, with a copy-on-write disk on top of backing.
func (v *vpc) launch(ctx context.Context, c *cloud.Cloud, slot int, name, backing string, spec cloud.InstanceSpec) (*node, error) {
	n := &node{changed: make(chan struct{})}
	dir := filepath.Join(v.dir, name)
	spec.PrivateIP, spec.Metadata.Tags = address(slot), true
	i, err := c.Launch(spec)
	if err != nil {
		return nil, err
	}
	if i.MAC != mac(slot) {
		return nil, fmt.Errorf("EC2 calls the card %s, DHCP %s", i.MAC, mac(slot))
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	n.guest = &guest{c, i, n.seen}
	n.options = qemu.Options{Name: name, Dir: dir, Disk: filepath.Join(dir, "disk.qcow2"), Tap: tap(slot), MAC: i.MAC, Memory: 4096, CPUs: 2,
		Line: func(line string) { n.seen("console: " + line) }}
	format := strings.TrimPrefix(filepath.Ext(backing), ".")
	out, err := exec.CommandContext(ctx, "qemu-img", "create", "-q", "-f", "qcow2", "-F", format, "-b", backing, n.options.Disk).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("qemu-img: %w: %s", err, out)
	}
	v.occupy(slot, n.guest)
	return n, nil
}

// start powers the machine on, or loads a saved state.
func (n *node) start(state string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.began, n.events = time.Now(), nil
	n.options.State = state
	m, err := qemu.Start(n.options)
	n.machine = m
	return err
}

// off cuts the power.
func (n *node) off() {
	n.mu.Lock()
	m := n.machine
	n.mu.Unlock()
	if m != nil {
		m.Cut()
	}
}

// seen records an event and reports whether it triggered the power cut.
func (n *node) seen(text string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	e := event{time.Since(n.began), text}
	n.events = append(n.events, e)
	close(n.changed)
	n.changed = make(chan struct{})
	if n.cut == nil || !n.cut(e) {
		return false
	}
	n.cut = nil
	n.machine.Kill()
	return true
}

// until waits for a matching event in this boot and returns its time since power-on.
func (n *node) until(ctx context.Context, pattern string) (time.Duration, error) {
	want := regexp.MustCompile(pattern)
	for looked := 0; ; {
		n.mu.Lock()
		events, changed, ended := n.events, n.changed, n.machine.Ended()
		n.mu.Unlock()
		for ; looked < len(events); looked++ {
			if want.MatchString(events[looked].text) {
				return events[looked].after, nil
			}
		}
		select {
		case <-changed:
		case <-ended:
			return 0, fmt.Errorf("%s ended before %q: %w\n%s", n.options.Name, pattern, n.machine.Err(), n.last(40))
		case <-ctx.Done():
			return 0, fmt.Errorf("%s: no %q: %w\n%s", n.options.Name, pattern, context.Cause(ctx), n.last(40))
		}
	}
}

// last formats the latest events.
func (n *node) last(count int) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	var text strings.Builder
	for _, e := range n.events[max(0, len(n.events)-count):] {
		fmt.Fprintf(&text, "%7.2f %s\n", e.after.Seconds(), e.text)
	}
	return text.String()
}

// ready waits until the console shows READY, the ready target and a login prompt, and the agent's metrics agree. It returns the time to
// READY. It also checks the console for errors, because units pulled in by the target can fail after the agent is done.
func (n *node) ready(ctx context.Context) (time.Duration, error) {
	at, err := n.until(ctx, `^console: .*(rekindle: READY |`+frowns.String()+`)`)
	if err == nil {
		err = n.sober()
	}
	if errors.Is(err, context.DeadlineExceeded) && !*etcdOnly {
		err = fmt.Errorf("%w\nif the API server keeps timing out, this host is too slow: use faster cores, or ETCD_ONLY=1", err)
	}
	if err != nil {
		return at, err
	}
	for _, pattern := range []string{` login:$`, `^console: .*rekindle-ready\.target is reached`} {
		if _, err := n.until(ctx, pattern); err != nil {
			return at, err
		}
	}
	for {
		state, err := n.state(ctx)
		if state == "ready" {
			return at, n.sober()
		}
		select {
		case <-time.After(200 * time.Millisecond):
		case <-ctx.Done():
			return at, fmt.Errorf("%s is %q: %w: %w", n.options.Name, state, context.Cause(ctx), err)
		}
	}
}

// frowns matches errors on the console: failed units, ordering cycles and kernel trouble.
var frowns = regexp.MustCompile(`FAILED|failed units: [a-z]|Dependency failed|ordering cycle|BUG:|Oops|Kernel panic|Call Trace|segfault|I/O error|EXT4-fs error|emergency mode|Out of memory`)

// sober returns an error for the first console line of this boot that matches frowns.
func (n *node) sober() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, e := range n.events {
		if strings.HasPrefix(e.text, "console: ") && frowns.MatchString(e.text) {
			return fmt.Errorf("%s: after %.1f s: %s", n.options.Name, e.after.Seconds(), e.text)
		}
	}
	return nil
}

// state returns the node's state from the agent's metrics.
func (n *node) state(ctx context.Context) (string, error) {
	text, err := n.metrics(ctx)
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(text) {
		if state, ok := strings.CutPrefix(strings.TrimSpace(line), `rekindle_state{state="`); ok {
			if state, ok = strings.CutSuffix(state, `"} 1`); ok {
				return state, nil
			}
		}
	}
	return "", fmt.Errorf("no state in\n%s", text)
}

// metrics scrapes the agent's metrics.
func (n *node) metrics(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("http://%s:3989/metrics", n.PrivateIP), nil)
	if err != nil {
		return "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return string(text), err
}
