//go:build terraform

package terraform

import (
	"context"
	"flag"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"

	"rekindle/test/fake/vpc"
	"rekindle/test/lab/node"
	"rekindle/test/storm/witness/wait"
)

var tools = flag.String("tools", "/opt/terraform", "the conda-forge environment with OpenTofu, Terraform, the AWS provider and Moto")

const (
	account = "123456789012"
	// operator is the access key that run_moto.py allows everything.
	operator = "AKIAOPERATOR00000000"
)

func TestMain(m *testing.M) {
	vpc.Isolate()
	if err := node.Adopt(); err != nil {
		log.Fatal(err)
	}
	os.Exit(m.Run())
}

// moto is one Moto server, as one region.
type moto struct {
	region string
	number int // distinguishes it from the others that run
	port   int
	log    string
}

var servers atomic.Int32

func startMoto(t *testing.T, region string) *moto {
	t.Helper()
	number := int(servers.Add(1))
	m := &moto{region: region, number: number, port: 5000 + number, log: filepath.Join(t.TempDir(), "moto.log")}
	output, err := os.Create(m.log)
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()

	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context())) // other cleanups need the server
	server := exec.CommandContext(ctx, filepath.Join(*tools, "bin/python"), "run_moto.py", "-H", "127.0.0.1", "-p", fmt.Sprint(m.port))
	server.Env = []string{"INITIAL_NO_AUTH_ACTION_COUNT=0", "MOTO_IAM_LOAD_MANAGED_POLICIES=false", "PYTHONDONTWRITEBYTECODE=1"}
	server.Stdout, server.Stderr, server.SysProcAttr = output, output, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		stop()
		_ = server.Wait() // it was killed
		if t.Failed() {
			t.Log(m.complaints())
		}
	})

	await(t, "Moto", 2*time.Minute, func() error {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, m.url()+"/moto-api/", nil)
		if err != nil {
			return err
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		return response.Body.Close()
	})
	return m
}

func await(t *testing.T, what string, limit time.Duration, ask func() error) {
	t.Helper()
	t.Logf("%s after %s", what, wait.Within(t, limit, what, ask))
}

func (m *moto) url() string { return fmt.Sprintf("http://127.0.0.1:%d", m.port) }

// expected matches the log's lines about a success, a missing object or a condition that has failed.
var expected = regexp.MustCompile(`" (20.|304|404|412) `)

// complaints returns the last of the other lines.
func (m *moto) complaints() string {
	text, _ := os.ReadFile(m.log) // it only helps to explain a failure
	var lines []string
	for line := range strings.Lines(string(text)) {
		if !expected.MatchString(line) {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines[max(0, len(lines)-30):], "")
}

// config is the operator's configuration for the SDK.
func (m *moto) config() aws.Config {
	return aws.Config{Region: m.region, BaseEndpoint: new(m.url()), Credentials: credentials.NewStaticCredentialsProvider(operator, "secret", "")}
}

// environment is the whole environment of the operator's programs.
func (m *moto) environment(home string) []string {
	return []string{
		"HOME=" + home, "PATH=" + filepath.Join(*tools, "bin") + ":/usr/bin:/bin",
		"AWS_ACCESS_KEY_ID=" + operator, "AWS_SECRET_ACCESS_KEY=secret", "AWS_REGION=" + m.region, "AWS_DEFAULT_REGION=" + m.region,
		"AWS_ENDPOINT_URL=" + m.url(), "AWS_EC2_METADATA_DISABLED=true", "AWS_MAX_ATTEMPTS=3",
		// The provider asks ACCOUNT.HOST for a bucket's tags. As its proxy, Moto gets that request too.
		"AWS_ENDPOINT_URL_S3_CONTROL=http://control.test", "HTTP_PROXY=" + m.url(),
		"CHECKPOINT_DISABLE=1", "TF_IN_AUTOMATION=1", "TF_INPUT=0", "TF_CLI_ARGS=-no-color",
	}
}
