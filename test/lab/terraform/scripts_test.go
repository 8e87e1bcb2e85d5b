//go:build terraform

package terraform

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"rekindle/test/lab/binaries"
)

// fakePacker stands in for Packer, whose Amazon plugin would need a real instance. It prints its arguments, and "builds" $BASE.
const fakePacker = `#!/bin/sh
echo packer "$@"
mkdir -p out/image && echo "\"artifact_id\": \"$AWS_REGION:$BASE\"" >out/image/manifest.json
`

// awsAtMoto sends Debian's AWS CLI to Moto. It is too old to read AWS_ENDPOINT_URL.
const awsAtMoto = `#!/bin/sh
exec /usr/bin/aws --endpoint-url "$AWS_ENDPOINT_URL" "$@"
`

// The scripts run as far as Moto goes: its instances do not boot, so test/aws/run must give up, and delete everything.
func TestTrialScript(t *testing.T) {
	t.Parallel()
	m, home := startMoto(t, "cn-north-1"), t.TempDir()
	linkProvider(t, home)
	_, assets := gather(t)
	base := m.register(t, "ubuntu-1")
	for name, script := range map[string]string{"packer": fakePacker, "aws": awsAtMoto} {
		if err := os.WriteFile(filepath.Join(home, name), []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
	}

	script := usedCheckout(t)
	run := func(answer string) string {
		c := exec.CommandContext(t.Context(), script)
		c.Stdin = strings.NewReader(answer + "\n")
		c.Env = append(m.environment(home), "PATH="+home+":"+filepath.Join(*tools, "bin")+":/usr/bin:/bin", "TMPDIR="+home,
			"ASSETS="+assets, "WAIT=1", "BASE="+base, "BASE_NAME=ubuntu-*", "BASE_OWNER="+account)
		out, err := c.CombinedOutput()
		if err == nil {
			t.Errorf("it succeeds without a cluster:\n%s", out)
		}
		buckets, err := s3.NewFromConfig(m.config()).ListBuckets(t.Context(), nil)
		if err != nil || len(buckets.Buckets)+len(m.instances(t)) > 0 {
			t.Errorf("a bucket or an instance is left: %v\n%s", err, out)
		}
		return string(out)
	}

	if out := run("y"); !strings.Contains(out, "nothing was created") {
		t.Errorf("it does not insist on yes:\n%s", out)
	}
	out := run("yes")
	t.Log(out)
	if !regexp.MustCompile(`build the AMI +ok .*\n.*groups +ok .*\n.*Ready +FAILED .*\nsave .* ok .*\ndelete everything +ok .*\nabout \$0`).MatchString(out) {
		t.Error("the report is not as expected")
	}

	for pattern, want := range map[string]int{"i-*.console": 3, "i-*.rekindle.journal": 3, "*.activities.json": 2, "doctor.txt": 1} {
		if got, err := filepath.Glob(filepath.Join(home, "rekindle-trial.*/evidence", pattern)); len(got) != want {
			t.Errorf("%s: got %q, %v, want %d files", pattern, got, err, want)
		}
	}

	logs, _ := filepath.Glob(filepath.Join(home, "rekindle-trial.*/build.log")) // the pattern is valid
	built, err := os.ReadFile(strings.Join(logs, ""))
	for _, want := range []string{
		"-only=rekindle.amazon-ebs.aws-cn", "root_device_name=/dev/sda1", "kubernetes_version=" + binaries.Default.Kubernetes,
		"instance_profile=trial-minion", "eni_pods=false", "instance_type=m6i.large", "subnet_id=subnet-",
	} {
		if !strings.Contains(string(built), want) {
			t.Errorf("Packer does not get %s: %v\n%s", want, err, built)
		}
	}
}

// usedCheckout returns the trial's script in a checkout whose example has a backend. The test fails if that gets a state.
func usedCheckout(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	const script = `cd ../../.. && cp -r --parents terraform packer systemd test/aws "$0" && ln -s "$PWD/bin" "$PWD/.git" "$0"`
	if out, err := exec.CommandContext(t.Context(), "sh", "-c", script, dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	state := filepath.Join(dir, "production.tfstate")
	write(t, filepath.Join(dir, "terraform/examples/small/backend.tf"), fmt.Sprintf("terraform {\nbackend \"local\" { path = %q }\n}\n", state))
	t.Cleanup(func() {
		if _, err := os.Stat(state); err == nil {
			t.Error("the trial has used the operator's own state")
		}
	})
	return filepath.Join(dir, "test/aws/run")
}

// register makes an AMI with Ubuntu's root device, which is not that of the default AMI.
func (m *moto) register(t *testing.T, name string) string {
	t.Helper()
	made, err := ec2.NewFromConfig(m.config()).RegisterImage(t.Context(), &ec2.RegisterImageInput{
		Name: &name, Architecture: "x86_64", RootDeviceName: new("/dev/sda1"),
	})
	if err != nil {
		t.Fatal(err)
	}
	return *made.ImageId
}
