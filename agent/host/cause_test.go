package host

import (
	"strings"
	"testing"
)

// The log lines come from the real programs.
func TestCause(t *testing.T) {
	for name, c := range map[string]struct{ log, want string }{
		"a kubelet with a misspelt flag": {
			`I1222 04:13:24.190000    1519 flags.go:64] FLAG: --address="0.0.0.0"
E1222 04:13:24.192000    1519 server.go:10] "an error on the way" err="that it gets over"
E1222 04:13:24.193907    1519 run.go:72] "command failed" err="failed to parse kubelet flag: unknown flag: --no-such-flag"
`, `"command failed" err="failed to parse kubelet flag: unknown flag: --no-such-flag"`},
		"a static pod's, as containerd keeps it": {
			`2026-12-22T04:10:22.993236246Z stderr F I1222 04:10:22.992446       1 flags.go:64] FLAG: --allow-metric-labels="[]"
2026-12-22T04:10:23.1Z stderr F Error: unknown flag: --no-such-flag
2026-12-22T04:10:23.2Z stderr F See 'kube-scheduler --help' for usage.
`, "Error: unknown flag: --no-such-flag"},
		"an API server, whose first error means nothing": {
			`E1230 23:25:01.376611       1 options.go:205] The manifest file is empty, ignoring.
E1230 23:25:06.952676       1 handler_proxy.go:144] error resolving kube-system/metrics-server
`, "error resolving kube-system/metrics-server"},
		"etcd with a wrong value": {
			`{"level":"info","ts":"2026-12-22T04:13:38.792416Z","caller":"embed/etcd.go:428","msg":"closed etcd server","name":"default"}
{"level":"fatal","ts":"2026-12-22T04:13:38.792489Z","caller":"etcdmain/etcd.go:183","msg":"discovery failed","error":"error parsing CompactionRetention: time: unknown unit \" minutes\"","stacktrace":"go.etcd.io/etcd"}
`, `discovery failed: error parsing CompactionRetention: time: unknown unit " minutes"`},
		"etcd with a configuration that is no YAML": {
			`{"level":"warn","msg":"check file permission","error":"directory exist, but the permission is"}
{"level":"warn","ts":"2026-12-22T04:13:38.892505Z","caller":"etcdmain/etcd.go:66","msg":"failed to verify flags","error":"error converting YAML to JSON: yaml: line 1"}
{"level":"info","msg":"the end"}
`, "failed to verify flags: error converting YAML to JSON: yaml: line 1"},
		"containerd": {
			`time="2026-12-22T04:13:24Z" level=error msg="Failure unmarshaling TOML" column=6 error="toml: array is incomplete" row=1
containerd: failed to unmarshal TOML at row 1 column 6: toml: array is incomplete
`, `time="2026-12-22T04:13:24Z" level=error msg="Failure unmarshaling TOML" column=6 error="toml: array is incomplete" row=1`},
		"a panic with a long stack": {
			"E1222 04:13:24.193907    1519 a.go:1] \"an error before\"\npanic: runtime error: index out of range [3] with length 3\n\ngoroutine 1 [running]:\n" +
				strings.Repeat("main.f(0x1)\n\t/src/main.go:10 +0x1d\n", 2000) + "exit status 2\n",
			"panic: runtime error: index out of range [3] with length 3"},
		"nothing that looks like an error": {"one\n\ntwo\n3\n4\n5\n6\n", "two | 3 | 4 | 5 | 6"},
		"nothing":                          {"", ""},
		"a line without an end":            {"Error: " + strings.Repeat("ü", maxCauseLen), "Error: " + strings.Repeat("ü", (maxCauseLen-len("Error: "))/2) + "…"},
	} {
		if got := Cause(c.log); got != c.want {
			t.Errorf("%s:\n got %q\nwant %q", name, got, c.want)
		}
	}
}
