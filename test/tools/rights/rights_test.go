package rights

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"rekindle/test/fake/cloud"
	"rekindle/test/fake/s3"
)

// An empty ledger lacks every action that operator/iam can give a node.
func TestEverything(t *testing.T) {
	source, err := os.ReadFile("../../../operator/iam/node.go")
	if err != nil {
		t.Fatal(err)
	}
	unused, err := Unused("")
	if err != nil {
		t.Fatal(err)
	}
	actions := regexp.MustCompile(`"([a-z0-9]+:[A-Z]\w+)"`).FindAllStringSubmatch(string(source), -1)
	if len(actions) < 30 {
		t.Fatalf("found %d actions in operator/iam/node.go, want at least 30", len(actions))
	}
	for _, action := range actions {
		if action[1] != "kms:ResourceAliases" && !slices.Contains(unused, action[1]) { // that one is a condition key
			t.Errorf("add the setting that needs %s to everything", action[1])
		}
	}
}

func TestCheck(t *testing.T) {
	ledger := filepath.Join(t.TempDir(), "ledger")
	t.Setenv(LedgerVariable, ledger)
	c := cloud.New(cloud.Options{Region: "cn-north-1"})
	i, err := c.Launch(cloud.InstanceSpec{Role: "node", Tags: map[string]string{"rekindle:role": "minion"}, UserData: []byte(plain)})
	if err != nil {
		t.Fatal(err)
	}
	for request, refused := range map[string]string{
		"GET /bucket/prod/objects/ab":    "",
		"GET /bucket/prod/pki/private/a": "s3:GetObject arn:aws-cn:s3:::bucket/prod/pki/private/a",
		"PUT /bucket/prod/objects/ab":    "s3:PutObject",
		"GET /other/prod/objects/ab":     "s3:GetObject",
	} {
		method, path, _ := strings.Cut(request, " ")
		err := new(Audit).Check(c, []s3.Request{{Method: method, Path: path, AccessKeyID: c.Credentials(i.ID).AccessKeyID, UserAgent: "rekindle/1"}}, nil)
		if (err == nil) != (refused == "") || err != nil && !strings.Contains(err.Error(), refused) {
			t.Errorf("%s: %v", request, err)
		}
	}
	used, err := os.ReadFile(ledger)
	if err != nil {
		t.Fatal(err)
	}
	unused, err := Unused(string(used))
	if err != nil || slices.Contains(unused, "minion s3:GetObject") || !slices.Contains(unused, "master s3:GetObject") {
		t.Errorf("%q leaves %q, %v", used, unused, err)
	}
}

func TestOnlyAMissingKeyNeedsTheRightToList(t *testing.T) {
	for noBucket, want := range map[bool]bool{false: true, true: false} {
		calls := s3Calls("aws", s3.Request{Method: http.MethodGet, Path: "/other/key", Status: http.StatusNotFound, NoBucket: noBucket})
		if got := slices.Contains(calls, call{"s3:ListBucket", "arn:aws:s3:::other"}); got != want {
			t.Errorf("with NoBucket %t: got %v", noBucket, calls)
		}
	}
}
