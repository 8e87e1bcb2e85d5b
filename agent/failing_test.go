package agent

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// failure fakes AWS for a node that cannot boot. It counts requests and log lines.
type failure struct {
	mu       sync.Mutex
	metadata map[string]string
	asked    map[string]int // by service, or by action of EC2 and Auto Scaling
	lines    int
}

// lifecycleState is counted apart from the rest of the metadata: every node reads it every five seconds, to learn of its termination.
const lifecycleState = "lifecycle state"

// ServeHTTP implements http.Handler.
func (f *failure) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	key, ofMetadata := strings.CutPrefix(r.URL.Path, "/latest/")
	service := "s3"
	if ofMetadata {
		service = "imds"
	} else if form, err := url.ParseQuery(string(body)); err == nil && form.Has("Action") {
		service = form.Get("Action")
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if key == "meta-data/autoscaling/target-lifecycle-state" {
		f.asked[lifecycleState]++
	} else {
		f.asked[service]++
	}
	text, ok := f.metadata[key]
	switch {
	case service != "imds":
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprint(w, "<Response><Errors><Error><Code>RequestLimitExceeded</Code><Message>no</Message></Error></Errors></Response>")
	case r.Method == http.MethodPut:
		w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "21600")
		fmt.Fprint(w, "token")
	case ok:
		fmt.Fprint(w, text)
	default:
		http.NotFound(w, r)
	}
}

// Write implements io.Writer, for the log.
func (f *failure) Write(text []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.lines += bytes.Count(text, []byte("\n"))
	return len(text), nil
}

// hour sleeps for an hour. It returns the node's request and log counts for that hour, and its resource usage at the end.
func (f *failure) hour(t *testing.T, root string) map[string]int {
	t.Helper()
	f.mu.Lock()
	f.asked, f.lines = map[string]int{}, 0
	f.mu.Unlock()
	time.Sleep(time.Hour)
	f.mu.Lock()
	defer f.mu.Unlock()
	all := maps.Clone(f.asked)
	all["lines of log"], all["goroutines"] = f.lines, runtime.NumGoroutine()
	for _, path := range []string{StatusPath, TimelinePath} {
		file, err := os.Stat(filepath.Join(root, path))
		if err != nil {
			t.Fatal(err)
		}
		all[path] = int(file.Size())
	}
	runtime.GC()
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	all["KiB of memory"] = int(memory.HeapAlloc >> 10)
	return all
}

// A node fails to boot for a day. Its requests, log volume and resource usage stay low, and do not grow from the second hour to the last.
func TestFailingForADay(t *testing.T) {
	if testing.Short() {
		t.Skip("a minute of processor time")
	}
	for _, c := range []struct {
		name, userData string
		most           map[string]int // per hour
	}{
		{"the store is away", "store: s3://kube-store/prod\n", map[string]int{"imds": 100, "s3": 700, "lines of log": 100}},
		{"the tags are unknown", "store: dir://STORE\ncluster: prod\n", map[string]int{"imds": 1500, "DescribeTags": 1500, "lines of log": 100}},
		{"user-data is wrong", "store: dir://STORE\nrolle: master\n", map[string]int{"imds": 300, "DescribeAutoScalingInstances": 20, "lines of log": 200}},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.most[lifecycleState] = 800
			f := &failure{asked: map[string]int{}, metadata: map[string]string{
				"user-data":                          strings.Replace(c.userData, "STORE", t.TempDir(), 1),
				"dynamic/instance-identity/document": `{"instanceId": "i-1", "region": "cn-north-1", "availabilityZone": "cn-north-1a", "privateIp": "10.0.0.1"}`,
				"meta-data/mac":                      "02:00:00:00:00:01",
				"meta-data/services/partition":       "aws-cn",
				"meta-data/services/domain":          "amazonaws.com.cn",
			}}
			server := httptest.NewUnstartedServer(f)
			server.Config.SetKeepAlivesEnabled(false) // an open connection stops the synctest clock
			server.Start()
			defer server.Close()
			for name, value := range map[string]string{"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull, "AWS_CA_BUNDLE": "",
				"AWS_ACCESS_KEY_ID": "AKIDEXAMPLE", "AWS_SECRET_ACCESS_KEY": "secret"} {
				t.Setenv(name, value)
			}
			root := t.TempDir()
			image := filepath.Join(root, "etc/rekindle")
			if err := os.MkdirAll(image, 0o755); err != nil {
				t.Fatal(err)
			}
			config := fmt.Sprintf("aws: {pathStyle: true, endpoints: {imds: %q, s3: %[1]q, ec2: %[1]q, autoscaling: %[1]q}}\nassets: {unverified: true}\n", server.URL)
			if err := os.WriteFile(filepath.Join(image, "10-image.yaml"), []byte(config), 0o600); err != nil {
				t.Fatal(err)
			}
			synctest.Test(t, func(t *testing.T) {
				ctx, stop := context.WithCancel(t.Context())
				ended := make(chan error)
				go func() {
					ended <- Run(ctx, Options{Root: root, Version: "v1", Logger: slog.New(slog.NewTextHandler(f, nil)), Console: io.Discard})
				}()
				time.Sleep(time.Hour)
				early := f.hour(t, root)
				time.Sleep(21 * time.Hour)
				late := f.hour(t, root)
				t.Logf("second hour %v, last hour %v", early, late)
				for what, much := range late {
					if was := early[what]; much > was+was/4+20 {
						t.Errorf("%s: %d in the second hour, and %d in the last one", what, was, much)
					}
					if most, bounded := c.most[what]; bounded && much > most || !bounded && f.asked[what] > 0 {
						t.Errorf("%s: %d in an hour, want at most %d", what, much, most)
					}
				}
				stop()
				if err := <-ended; err != nil {
					t.Error(err)
				}
			})
		})
	}
}
