//go:build kubernetes

// Package starts holds `rekindle check` against the real programs: for drawn settings, a component must accept its settings exactly when
// the check does. Each program runs in a network namespace of its own, and only until it has validated them.
package starts

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/version"

	"rekindle/agent/config"
	"rekindle/agent/plan"
	"rekindle/agent/plan/served"
	"rekindle/operator/directory/offline"
	"rekindle/test/machine/kubernetes/release"
)

var (
	seed  = flag.Uint64("seed", 1, "of the draws")
	draws = flag.Int("draws", 60, "for each program")
)

// kubeletFields are fields with values that the kubelet takes, and that it does not.
var kubeletFields = map[string]string{
	"containerLogMaxFiles": "1 2 9", "containerLogMonitorInterval": "1s 3s", "cpuCFSQuotaPeriod": "100ms 5ms 2s", "eventBurst": "-1 0 50",
	"crashLoopBackOff": "{maxContainerRestartPeriod:_10s} {maxContainerRestartPeriod:_10m}", "hairpinMode": "none veth",
	"enforceNodeAllocatable":      "[pods] [none] [none,pods] [pods,kube-reserved] [pod]",
	"imageGCHighThresholdPercent": "70 80 90 101", "imageGCLowThresholdPercent": "50 85", "imageMaximumGCAge": "0s 1m 24h",
	"kubeReservedCgroup": "/runtime.slice", "maxParallelImagePulls": "0 1 3", "maxPods": "-1 30", "oomScoreAdj": "-1001 -999",
	"memorySwap": "{swapBehavior:_LimitedSwap} {swapBehavior:_UnlimitedSwap}", "reservedSystemCPUs": "'0'", "serializeImagePulls": "true false",
	"shutdownGracePeriod": "0s 500ms 2s 20s 2m", "shutdownGracePeriodCriticalPods": "0s 10s 100s", "systemCgroups": "/system.slice",
	"shutdownGracePeriodByPodPriority": "[{priority:_0,shutdownGracePeriodSeconds:_60}]",
	"topologyManagerPolicy":            "restricted strict", "topologyManagerScope": "pod node",
	"tlsMinVersion": "VersionTLS13 '1.2'",
}

var (
	kubeletFlags   = strings.Fields("image-gc-high-threshold:_60 image-gc-high-threshold:_95 max-pods:_20 serialize-image-pulls:_true node-labels:_a=b")
	apiServerFlags = strings.Fields(`runtime-config:_resource.k8s.io/v1alpha2=true runtime-config:_resource.k8s.io/v1beta2=true
		runtime-config:_batch/v1beta1=false runtime-config:_api/all=true runtime-config:_example.com/v1=true runtime-config:_extensions/v1beta1=false
		runtime-config:_batch/v1=yes emulated-version:_'1.99' min-compatibility-version:_'1.20' min-compatibility-version:_'1.99'`)
)

// drawer writes a part of cluster.yaml. An underscore stands for a space.
type drawer struct {
	*rand.Rand
	gates []string // of all supported versions
}

func newDrawer(t *testing.T) drawer {
	table, err := os.ReadFile("../../../agent/plan/served/gates.txt")
	if err != nil {
		t.Fatal(err)
	}
	return drawer{rand.New(rand.NewPCG(*seed, 0)), regexp.MustCompile(`(?m)^\w+`).FindAllString(string(table), -1)}
}

func (d drawer) one(of []string) string { return of[d.IntN(len(of))] }

// maybe returns one of the texts once in so many draws.
func (d drawer) maybe(onceIn int, of []string) string {
	if d.IntN(onceIn) > 0 {
		return ""
	}
	return d.one(of)
}

func (d drawer) settings(kubeletFields, kubeletFlag, apiServerFlag string, gateOnceIn int) string {
	gate := d.maybe(gateOnceIn, []string{d.one(d.gates) + ":_true", d.one(d.gates) + ":_false"})
	return strings.ReplaceAll(fmt.Sprintf("cluster: a\nkubelet: {config: {%s}, extraArgs: {%s}}\n"+
		"kubernetes: {version: %s, featureGates: {%s}, apiServer: {extraArgs: {%s}}}\n",
		kubeletFields, kubeletFlag, release.Default.Kubernetes, gate, apiServerFlag), "_", " ")
}

func (d drawer) fields() string {
	var drawn []string
	for _, name := range slices.Sorted(maps.Keys(kubeletFields)) {
		if value := d.maybe(12, strings.Fields(kubeletFields[name])); value != "" {
			drawn = append(drawn, name+":_"+value)
		}
	}
	return strings.Join(drawn, ",")
}

func TestKubelet(t *testing.T) {
	d := newDrawer(t)
	compare(t, "minion", func() string { return d.settings(d.fields(), d.maybe(4, kubeletFlags), "", 3) }, func(p *plan.Plan, dir string) *exec.Cmd {
		args := []string{"--config=" + dir + "/var/lib/kubelet/config.yaml", "--config-dir=" + dir + "/etc/kubernetes/kubelet.conf.d",
			"--root-dir=" + dir, "--cert-dir=" + dir, "--fail-cgroupv1=false"}
		return program(t, "kubelet", append(args, flagsOf(p, "/var/lib/kubelet/rekindle-flags.env", kubeletFlags)...))
	}, "ca.crt: no such file") // its next step after the validation
}

func TestAPIServer(t *testing.T) {
	d := newDrawer(t)
	compare(t, "master", func() string { return d.settings("", "", d.maybe(3, apiServerFlags), 1) }, func(p *plan.Plan, dir string) *exec.Cmd {
		key := filepath.Join(dir, "key")
		if out, err := exec.Command("openssl", "ecparam", "-genkey", "-noout", "-name", "prime256v1", "-out", key).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		args := []string{"--etcd-servers=http://127.0.0.1:2379", "--cert-dir=" + dir, "--advertise-address=192.0.2.1",
			"--service-account-issuer=https://a", "--service-account-key-file=" + key, "--service-account-signing-key-file=" + key}
		wanted := append([]string{"feature-gates:"}, apiServerFlags...)
		return program(t, "kube-apiserver", append(args, flagsOf(p, "/etc/kubernetes/manifests/kube-apiserver.yaml", wanted)...))
	}, "127.0.0.1:2379") // it looks for etcd
}

func TestTheTableHasTheGatesOfTheProgram(t *testing.T) {
	help, err := program(t, "kube-apiserver", []string{"--help"}).CombinedOutput()
	listed := regexp.MustCompile(`kube:(\w+)=true\|false \(\w+ - default=(\w+)\)`).FindAllStringSubmatch(string(help), -1)
	if err != nil || len(listed) == 0 {
		t.Fatalf("got %d gates and %v", len(listed), err)
	}

	minor := int(version.MustParseGeneric(release.Default.Kubernetes).Minor())
	for _, gate := range listed {
		name, isOn := gate[1], gate[2] == "true"
		usual, _ := served.GatesOf(minor, nil)
		set, _ := served.GatesOf(minor, map[string]bool{name: isOn})
		if name != "AllAlpha" && name != "AllBeta" && (usual.Off(name) == isOn || len(set.Refused()) > 0) {
			t.Errorf("%s: got off %t and the refusals %v, want the default %t", name, usual.Off(name), set.Refused(), isOn)
		}
	}
}

// compare runs a program for each draw. It has accepted its settings if it prints passed.
func compare(t *testing.T, role string, draw func() string, command func(*plan.Plan, string) *exec.Cmd, passed string) {
	refusals := 0
	for range *draws {
		settings := draw()
		problems, findings := offline.Check("cluster.yaml", []byte(settings), role, nil, offline.Example())
		_, p, err := offline.Files{Layers: []config.Layer{{Data: []byte(settings)}}, Facts: offline.Example(), Role: role}.Draft()
		if err != nil { // no node would start the program
			t.Logf("there is no plan for\n%s%v %v", settings, problems, err)
			continue
		}

		starts, said := run(t, command(p, write(t, p)), passed)
		ok := len(findings) == 0 || len(findings[0].Errs) == 0
		if starts != ok {
			t.Errorf("with\n%sthe check has found %v, and the program starts: %t\n%s", settings, findings, starts, said)
		}
		if !starts {
			refusals++
		}
	}
	t.Logf("the program has refused %d of %d draws", refusals, *draws)
	if refusals == 0 || refusals == *draws {
		t.Error("want both refusals and starts")
	}
}

// write puts the kubelet's planned files below a new directory.
func write(t *testing.T, p *plan.Plan) string {
	dir := t.TempDir()
	for _, name := range []string{"var/lib/kubelet", "etc/kubernetes/kubelet.conf.d"} {
		if err := os.MkdirAll(filepath.Join(dir, name), 0o755); err != nil {
			t.Fatal(err)
		}
		for _, f := range p.Files {
			if filepath.Dir(f.Path) != "/"+name {
				continue
			}
			if err := os.WriteFile(dir+f.Path, []byte(strings.ReplaceAll(f.Content, "/etc/kubernetes/pki", dir)), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	return dir
}

// flagsOf returns the flags in a planned file whose names the settings have.
func flagsOf(p *plan.Plan, file string, settings []string) (flags []string) {
	text := p.Files[slices.IndexFunc(p.Files, func(f plan.File) bool { return f.Path == file })].Content
	for _, match := range regexp.MustCompile(`--([a-z-]+)=[^\s"\\]+`).FindAllStringSubmatch(text, -1) {
		if slices.ContainsFunc(settings, func(setting string) bool { return strings.HasPrefix(setting, match[1]+":") }) {
			flags = append(flags, match[0])
		}
	}
	return flags
}

func program(t *testing.T, name string, args []string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, filepath.Join(os.Getenv("REKINDLE_KUBERNETES"), name), args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	return cmd
}

// run returns whether the program has printed a text before it ended, and its last line.
func run(t *testing.T, cmd *exec.Cmd, text string) (printed bool, last string) {
	log, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()

	for lines := bufio.NewScanner(log); !printed && lines.Scan(); {
		last, printed = lines.Text(), strings.Contains(lines.Text(), text)
	}
	return printed, last
}
