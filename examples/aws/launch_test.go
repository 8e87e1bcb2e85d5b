package aws

import (
	"encoding/base64"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// fake replaces the AWS CLI. Each resource is a directory in $STATE, so creating one twice fails. $FAIL names a call that should fail.
const fake = `#!/bin/sh
cd "$STATE" || exit
echo "$*" >>calls
[ "$1 $2" != "$FAIL" ] || exit 254
thing=${2#*-}
case "$1 $2" in
"sts get-caller-identity") echo "arn:$PARTITION:iam::123456789012:user/me" ;;
"iam wait") ;;
"iam put-role-policy") mkdir -p "policy $4" ;;
"iam list-role-policies") [ ! -d "policy $4" ] || echo rekindle ;;
"iam list-instance-profiles-for-role") [ ! -d "role-to-instance-profile $4" ] || echo / ;;
"autoscaling describe-auto-scaling-groups") [ ! -d "auto-scaling-group $4" ] || echo 2 ;;
"ec2 describe-launch-templates") [ -d "launch-template $4" ] ;;
"ec2 create-launch-template-version") [ -d "launch-template $4" ] ;;
"iam get-"*) [ -d "$thing $4" ] ;;
*" create-"* | *" add-"*) mkdir "$thing $4" ;;
*) exit 252 ;;
esac
`

// launch runs launch.sh against the fake and returns all calls recorded in state so far.
func launch(t *testing.T, state, partition, fail string, args ...string) (calls string, err error) {
	t.Helper()
	if _, err := os.ReadDir("."); err != nil { // so that Go's test cache tracks the files that launch.sh reads
		t.Fatal(err)
	}

	bin := t.TempDir()
	for name, script := range map[string]string{"aws": fake, "sleep": "#!/bin/sh\n"} {
		if err := os.WriteFile(filepath.Join(bin, name), []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	c := exec.Command("./launch.sh", args...)
	c.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "STATE="+state, "PARTITION="+partition, "FAIL="+fail)
	out, err := c.CombinedOutput()
	t.Logf("launch.sh %s: %v\n%s", strings.Join(args, " "), err, out)
	written, readErr := os.ReadFile(filepath.Join(state, "calls"))
	if readErr != nil {
		t.Fatal(readErr)
	}
	return string(written), err
}

var cluster = []string{"s3://my-bucket/prod", "ami-0123", "sg-0123", "subnet-0a,subnet-0b", "1", "2"}

// A rerun after a failure, or with a new AMI, reuses the existing resources.
func TestLaunchAgain(t *testing.T) {
	state := t.TempDir()
	for _, fail := range []string{
		"sts get-caller-identity",
		"iam put-role-policy", "iam add-role-to-instance-profile", "ec2 create-launch-template", "autoscaling create-auto-scaling-group",
	} {
		calls, err := launch(t, state, "aws", fail, cluster...)
		if !strings.Contains(calls, fail+" ") || err == nil || err.Error() != "exit status 254" {
			t.Errorf("%s fails: got %v, want that call and its exit status 254", fail, err)
		}
	}
	for range 2 {
		if _, err := launch(t, state, "aws", "", cluster...); err != nil {
			t.Error(err)
		}
	}
	for _, group := range []string{"prod-master", "prod-minion"} {
		if _, err := os.Stat(filepath.Join(state, "auto-scaling-group "+group)); err != nil {
			t.Error(err)
		}
	}
}

// The operator may have changed the policies and the templates since the first run.
func TestSecondRunChangesOnlyTheAMI(t *testing.T) {
	state := t.TempDir()
	first, err := launch(t, state, "aws", "", cluster...)
	if err != nil {
		t.Fatal(err)
	}
	both, err := launch(t, state, "aws", "", cluster[0], "ami-0456", cluster[2], cluster[3], "1", "2")

	second := strings.TrimPrefix(both, first)
	version := `--source-version $Latest --launch-template-data {"ImageId": "ami-0456"}` + "\n"
	if err != nil || strings.Contains(second, "put-role-policy") || strings.Count(second, version) != 2 {
		t.Errorf("%v\n%s", err, second)
	}
}

func TestANewClusterReplacesUnhealthyNodes(t *testing.T) {
	calls, err := launch(t, t.TempDir(), "aws", "", cluster...)
	if err != nil {
		t.Fatal(err)
	}

	for text, want := range map[string]int{
		base64.StdEncoding.EncodeToString([]byte("store: s3://my-bucket/prod\nhealth: {mode: replace}\n")): 2,

		"--role-name prod-master --policy-name rekindle-healing": 1,
		"--role-name prod-minion --policy-name rekindle-healing": 0,
		`"aws:ResourceTag/rekindle:cluster": "prod"`:             2,
		"--health-check-type EBS":                                1,
	} {
		if got := strings.Count(calls, text); got != want {
			t.Errorf("the calls have %s %d times, want %d", text, got, want)
		}
	}
}

// The IAM roles can be created on their own, because building the AMI needs one before anything can be launched.
func TestRolesAlone(t *testing.T) {
	state := t.TempDir()
	calls, err := launch(t, state, "aws", "", cluster[0]+"/") // the slash changes nothing
	if err != nil || !strings.Contains(calls, "add-role-to-instance-profile --instance-profile-name prod-minion") ||
		strings.Contains(calls, "launch") {
		t.Errorf("%v\n%s", err, calls)
	}
	if _, err := launch(t, state, "aws", "", cluster...); err != nil {
		t.Error(err)
	}
}

// EC2 has a different service principal in China.
func TestPartitions(t *testing.T) {
	for partition, principal := range map[string]string{
		"aws": "ec2.amazonaws.com", "aws-us-gov": "ec2.amazonaws.com", "aws-cn": "ec2.amazonaws.com.cn",
	} {
		calls, err := launch(t, t.TempDir(), partition, "", cluster[0])
		if err != nil || !strings.Contains(calls, `{"Service": "`+principal+`"}`) || !strings.Contains(calls, `"arn:`+partition+`:s3:::my-bucket/prod/*"`) {
			t.Errorf("%s: %v\n%s", partition, err, calls)
		}
	}
}
