package doctor

import (
	"errors"
	"io"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"rekindle/agent/aws/awstest"
	"rekindle/agent/config"
	"rekindle/agent/host"
	"rekindle/agent/plan"
	"rekindle/operator/directory/offline"
	"rekindle/operator/doctor/ports"
	"rekindle/operator/iam"
)

const everything = `{cluster: prod, store: s3://bucket/prod, kubernetes: {version: 1.37.2}, lifecycle: {launchHook: up}, health: {mode: replace},
  discovery: {zoneID: Z123}, files: [{path: /etc/x, from: "ssm:/prod/x"}], pki: {kmsKey: 11111111-2222-3333-4444-555555555555, seal: true},
  access: {pods: [{serviceAccount: a/b, role: "arn:aws:iam::123456789012:role/reader"}]}}`

// services says that nothing exists, except to the requests that it denies or ignores. It records all.
type services struct {
	denied, ignored string // a part of the request
	noDryRuns       bool   // it treats a dry run like any request
	mu              sync.Mutex
	heard           []string
}

func (s *services) RoundTrip(r *http.Request) (*http.Response, error) {
	request := r.Method + " " + r.URL.String() + " " + r.Header.Get("X-Amz-Target") + " If-Match:" + r.Header.Get("If-Match")
	if r.Body != nil {
		body, _ := io.ReadAll(r.Body)
		request += " " + string(body)
	}
	s.mu.Lock()
	s.heard = append(s.heard, request)
	s.mu.Unlock()

	code := "NotFound"
	if strings.Contains(request, "DryRun=true") && !s.noDryRuns {
		code = "DryRunOperation"
	}
	if s.denied != "" && strings.Contains(request, s.denied) {
		code = "AccessDenied"
	}
	answer := &awstest.Answer{Code: http.StatusBadRequest, Silent: s.ignored != "" && strings.Contains(request, s.ignored)}
	switch service, _, _ := strings.Cut(r.URL.Host, "."); service {
	case "bucket":
		answer.Body = "<Error><Code>" + code + "</Code></Error>"
	case "ec2":
		answer.Body = awstest.Refusal(answer.Code, code).Body
	case "kms", "ssm":
		answer.Body = `{"__type": "` + code + `"}`
	default:
		answer.Body = "<ErrorResponse><Error><Code>" + code + "</Code></Error></ErrorResponse>"
	}
	return answer.RoundTrip(r)
}

func tryMaster(t *testing.T, s *services, conditional bool) []Finding {
	t.Helper()
	return tryMasterWith(t, everything, s, conditional)
}

func tryMasterWith(t *testing.T, settings string, s *services, conditional bool) (found []Finding) {
	t.Helper()
	n, err := iam.PlanNode(offline.Files{Role: "master", Facts: offline.Example(), Layers: []config.Layer{{Data: []byte(settings)}}})
	if err != nil {
		t.Fatal(err)
	}
	n.Partition = "aws"
	p := prober{clients: awstest.Clients(t, s), instance: "i-1", group: "masters", conditional: conditional}
	synctest.Test(t, func(t *testing.T) {
		attempts, untried := p.attempts(n.Policy())
		found = judgeAttempts(t.Context(), attempts, untried)
	})
	return found
}

func TestEachPermissionBreaks(t *testing.T) {
	for request, want := range map[string]string{
		"list-type":                      "s3:ListBucket is denied",
		"versions":                       "s3:ListBucketVersions is denied",
		"x-id=GetObject":                 "s3:GetObject is denied",
		"pki/rekindle-doctor?x-id=Put":   "s3:PutObject is denied on arn:aws:s3:::bucket/prod/pki/*",
		"uploadId":                       "s3:AbortMultipartUpload is denied",
		"versionId":                      "s3:DeleteObjectVersion is denied",
		"DescribeInstances":              "ec2:DescribeInstances is denied",
		"CompleteLifecycleAction":        "autoscaling:CompleteLifecycleAction is denied",
		"RecordLifecycleActionHeartbeat": "autoscaling:RecordLifecycleActionHeartbeat is denied",
		"DescribeAutoScalingGroups":      "autoscaling:DescribeAutoScalingGroups is denied",
		"GetParameter":                   "ssm:GetParameter is denied on arn:aws:ssm:*:*:parameter/prod/x",
		"Encrypt":                        "kms:Encrypt is denied",
		"rrset":                          "route53:ListResourceRecordSets is denied",
		"AssumeRole":                     "sts:AssumeRole is denied",
	} {
		if got := problems(tryMaster(t, &services{denied: request}, true)); !strings.HasPrefix(got, "permissions failed: "+want) {
			t.Errorf("%s is denied: got\n%s\nwant %s", request, got, want)
		}
	}
}

func TestAServiceWithoutAnEndpoint(t *testing.T) {
	got := problems(tryMaster(t, &services{ignored: "//autoscaling."}, true))
	if !strings.HasPrefix(got, "endpoints failed: autoscaling does not answer") || !strings.Contains(got, "permissions unknown") {
		t.Error(got)
	}
}

// A policy or a closed network that sufficed for an earlier release gets a warning.
func TestEndingDeadMachinesIsOptional(t *testing.T) {
	const plain, describe = "{cluster: prod, store: s3://bucket/prod, kubernetes: {version: 1.37.2}}", "DescribeAutoScalingGroups"
	for name, c := range map[string]struct{ settings, denied, ignored, want string }{
		"all is allowed":  {plain, "", "", ""},
		"no termination":  {everything, "TerminateInstances", "", "permissions warning: ec2:TerminateInstances is denied, so a dead"},
		"no group states": {plain, describe, "", "permissions warning: autoscaling:" + describe + " is denied, so a dead"},
		"no endpoint":     {plain, "", "//autoscaling.", "endpoints warning: autoscaling does not answer, so a dead"},
		"with replace":    {everything, describe, "", "permissions failed: autoscaling:" + describe},
	} {
		got := problems(tryMasterWith(t, c.settings, &services{denied: c.denied, ignored: c.ignored}, true))
		if !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") || strings.Contains(got, "\n") {
			t.Errorf("%s: got\n%s\nwant only %s", name, got, c.want)
		}
	}
}

func TestNoTerminationIsTriedWithoutDryRuns(t *testing.T) {
	s := &services{noDryRuns: true}
	tryMaster(t, s, true)
	if heard := strings.Join(s.heard, "\n"); strings.Contains(heard, "TerminateInstances") {
		t.Errorf("the master could be terminated:\n%s", heard)
	}
}

// A write has a condition that fails, and is left out if the store ignores conditions.
func TestAttemptsChangeNothing(t *testing.T) {
	for _, conditional := range []bool{true, false} {
		s := new(services)
		if got := problems(tryMaster(t, s, conditional)); got != "" {
			t.Error(got)
		}

		for _, request := range s.heard {
			writes := strings.HasPrefix(request, "PUT") && (!conditional || !strings.Contains(request, `If-Match:"`+absent))
			deletes := strings.HasPrefix(request, "DELETE") && !strings.Contains(request, "versionId=null") && !strings.Contains(request, "uploadId="+absent)
			completes := strings.Contains(request, "Lifecycle") && !strings.Contains(request, "LifecycleHookName="+absent)
			ends := strings.Contains(request, "TerminateInstances") && !strings.Contains(request, "DryRun=true")
			if writes || deletes || completes || ends {
				t.Errorf("this may change something: %s", request)
			}
		}
	}
}

func TestPortsOfAMaster(t *testing.T) {
	wanted := []ports.Port{{Number: 6443, For: "the API servers"}, {Number: 3988, For: "joins"}}
	for name, c := range map[string]struct {
		join, api error
		want      string
	}{
		"both are open":        {},
		"nothing listens":      {syscall.ECONNREFUSED, syscall.ECONNREFUSED, ""},
		"one port is filtered": {os.ErrDeadlineExceeded, nil, " failed: TCP 3988 of i-1 (10.0.0.1) does not answer, for joins"},
		"the master is gone":   {os.ErrDeadlineExceeded, errors.New("no route to host"), " warning: i-1 (10.0.0.1) answers on no port"},
	} {
		got := problems(judgeMaster("i-1", netip.MustParseAddr("10.0.0.1"), wanted, func(address string) error {
			return map[string]error{"10.0.0.1:6443": c.api, "10.0.0.1:3988": c.join}[address]
		}))
		if !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestDiskOfAMaster(t *testing.T) {
	var n Settings
	n.Plan = &plan.Plan{Etcd: []plan.Etcd{{DataDir: "/"}}}
	n.Config.Etcd.Clusters, n.Config.Etcd.QuotaBytes = []string{"main"}, 1<<50
	if got := problems(checkDisk(host.New(t.TempDir()), n)); !strings.Contains(got, "warning: the disk of / has") {
		t.Error(got)
	}
}
