package agent

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// An instance with invalid user-data still notifies its Auto Scaling group. The store named in the user-data supplies the lifecycle hook.
func TestGiveBack(t *testing.T) {
	root, shared := t.TempDir(), t.TempDir()
	answers := map[string]string{
		"user-data":                                         "store: dir://" + shared + "\nrolle: master\n",
		"dynamic/instance-identity/document":                `{"instanceId": "i-1", "region": "cn-north-1", "availabilityZone": "cn-north-1a"}`,
		"meta-data/mac":                                     "02:00:00:00:00:01",
		"meta-data/services/partition":                      "aws-cn",
		"meta-data/services/domain":                         "amazonaws.com.cn",
		"meta-data/tags/instance":                           "aws:autoscaling:groupName",
		"meta-data/tags/instance/aws:autoscaling:groupName": "masters",
	}
	var heard url.Values
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		key := strings.TrimPrefix(r.URL.Path, "/latest/")
		switch text, ok := answers[key]; {
		case r.Method == http.MethodPut: // a session token
			w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "21600")
			fmt.Fprint(w, "token")
		case r.Method == http.MethodPost:
			body, _ := io.ReadAll(r.Body)
			heard, _ = url.ParseQuery(string(body))
			fmt.Fprint(w, "<CompleteLifecycleActionResponse><CompleteLifecycleActionResult/></CompleteLifecycleActionResponse>")
		case ok:
			fmt.Fprint(w, text)
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	for name, value := range map[string]string{"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
		"AWS_ACCESS_KEY_ID": "AKIDEXAMPLE", "AWS_SECRET_ACCESS_KEY": "secret"} {
		t.Setenv(name, value)
	}
	image := filepath.Join(root, "etc/rekindle")
	if err := os.MkdirAll(image, 0o755); err != nil {
		t.Fatal(err)
	}
	for path, text := range map[string]string{
		filepath.Join(image, "10-image.yaml"): fmt.Sprintf("aws: {endpoints: {imds: %q, autoscaling: %[1]q}}\nassets: {unverified: true}\n", server.URL),
		filepath.Join(shared, "cluster.yaml"): "lifecycle: {launchHook: up}\n",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	a := newAgent(Options{Root: root, Logger: slog.New(slog.DiscardHandler)})
	if err := a.abandon(t.Context()); err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint(heard.Get("Action"), " ", heard["AutoScalingGroupName"], heard["LifecycleHookName"], heard["InstanceId"], heard["LifecycleActionResult"])
	if want := "CompleteLifecycleAction [masters] [up] [i-1] [ABANDON]"; got != want {
		t.Errorf("the group heard %s, want %s", got, want)
	}
}
