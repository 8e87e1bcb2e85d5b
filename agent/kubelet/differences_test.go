package kubelet

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"rekindle/agent/host"
	"rekindle/agent/plan"
)

func TestDifferences(t *testing.T) {
	planned := map[string]string{
		configPath:                                      "maxPods: 110\nevictionHard: {memory.available: 100Mi}\n",
		dropInDir + "/50-operator.conf":                 "maxPods: 60\n",
		"/var/lib/kubelet/rekindle-flags.env":           `KUBELET_ARGS="--v=2 --node-ip=10.0.0.1"`,
		"/etc/systemd/system/kubelet.service.d/50.conf": "Environment=\"EXTRA=--max-pods=50\"\nEnvironmentFile=-/etc/more.env\n",
	}
	for name, c := range map[string]struct{ dropIn, text, flags, want string }{
		"as planned":                  {flags: "--v=2 --node-ip=10.0.0.1"},
		"planned variables":           {flags: "--max-pods=50 --max-pods=51"},
		"a later drop-in":             {dropIn: "90.conf", text: "maxPods: 7\nevictionHard: null", want: "evictionHard.memory.available maxPods"},
		"an earlier drop-in":          {dropIn: "10.conf", text: "maxPods: 7"},
		"a drop-in with other fields": {dropIn: "90.conf", text: "podsPerCore: 7\nmaxPods: 60"},
		"an ignored file":             {dropIn: "90.conf.bak", text: "maxPods: 7"},
		"other values of flags":       {flags: "--v=20 --max-pods=7 --pods-per-core=3", want: "--max-pods --v"},
	} {
		h := host.New(t.TempDir())
		onDisk := maps.Clone(planned)
		onDisk["/proc/9/cmdline"] = strings.ReplaceAll("kubelet "+c.flags, " ", "\x00")
		onDisk["/etc/more.env"] = "MORE=--max-pods=51"
		if c.dropIn != "" {
			onDisk[dropInDir+"/"+c.dropIn] = c.text
		}
		var files []plan.File
		for path, text := range onDisk {
			if err := errors.Join(os.MkdirAll(filepath.Dir(h.Root()+path), 0o755), os.WriteFile(h.Root()+path, []byte(text), 0o644)); err != nil {
				t.Fatal(err)
			}
			if planned[path] != "" {
				files = append(files, plan.File{Path: path})
			}
		}

		if got := strings.Join(slices.Sorted(maps.Keys(Differences(h, files, 9))), " "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
