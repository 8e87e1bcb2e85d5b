package scripts

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"sigs.k8s.io/yaml"

	"rekindle/test/fake/cloud"
	"rekindle/test/fake/internet"
	"rekindle/test/lab/boots/site"
	"rekindle/test/storm/witness/wait"
)

// patience is the timeout of `eventually` and `answers`.
const patience = time.Minute

type stateKey struct{}

// state holds the resources that a script has opened.
type state struct {
	kit
	site     *site.Site
	machines map[string]*site.Machine
	current  *site.Machine
	kms      *kms
	internet *internet.Internet
	kops     *kopsCluster
}

// script is a running script and its state.
type script struct {
	*testscript.TestScript
	*state
}

func of(ts *testscript.TestScript) script { return script{ts, ts.Value(stateKey{}).(*state)} }

// command makes a command that cannot be negated.
func command(run func(s script, args []string) error) func(*testscript.TestScript, bool, []string) {
	return func(ts *testscript.TestScript, neg bool, args []string) {
		if neg {
			ts.Fatalf("this command cannot be negated")
		}
		ts.Check(run(of(ts), args))
	}
}

func openCloud(s script, args []string) error {
	if len(args) != 1 || s.site != nil {
		return errors.New("usage: cloud REGION, once and before everything else")
	}
	options := site.Options{Region: args[0], Dir: s.Getenv("WORK"), Programs: s.programs}
	if args[0] == region {
		options.Stores = stores
	}
	opened, err := site.Open(context.Background(), options)
	if err != nil {
		return err
	}
	s.site = opened
	s.Setenv("REGION", args[0])
	s.Defer(func() {
		// After a failure the agents still run. They would start their units again, and those would keep the next script's ports.
		for _, agent := range s.BackgroundCmds() {
			_ = agent.Process.Kill() // it may have ended
		}
		closing.note(s.Name(), opened.Close())
	})
	if opened.S3 != nil {
		s.Setenv("STORE", opened.Store())
		s.Setenv("S3", opened.Endpoint())
	}
	return nil
}

// closing collects the errors of closing the regions. They are reported at the end, because a failure in a deferred function aborts all scripts.
var closing violations

type violations struct {
	mu   sync.Mutex
	errs []error
}

func (v *violations) note(script string, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if err != nil {
		v.errs = append(v.errs, fmt.Errorf("%s: %w", script, err))
	}
}

func (v *violations) report(t *testing.T) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if err := errors.Join(v.errs...); err != nil {
		t.Error(err)
	}
}

func (s script) open() error {
	if s.site != nil {
		return nil
	}
	return openCloud(s, []string{region})
}

func launch(s script, args []string) error {
	if len(args) == 0 {
		return errors.New("usage: instance NAME [key=value...]")
	}
	if err := s.open(); err != nil {
		return err
	}
	m, ok := s.machines[args[0]]
	if !ok {
		var err error
		if m, err = s.launch(args[0], args[1:]); err != nil {
			return err
		}
		s.machines[args[0]] = m
	}
	s.current = m
	s.Setenv("ROOT", m.Root)
	s.Setenv("ID", m.ID)
	s.Setenv("IP", m.Instance.PrivateIP.String())
	s.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", m.Endpoint)
	return nil
}

func (s script) launch(name string, args []string) (*site.Machine, error) {
	spec := cloud.InstanceSpec{Metadata: cloud.MetadataOptions{Tags: true}, Tags: map[string]string{}}
	var config map[string]any
	var group string
	for _, arg := range args {
		key, value, _ := strings.Cut(arg, "=")
		switch key {
		case "role":
			spec.Tags["rekindle:role"] = value
		case "tags":
			for tag := range strings.SplitSeq(value, ",") {
				k, v, _ := strings.Cut(tag, "=")
				spec.Tags[k] = v
			}
		case "group":
			group = value
		case "type":
			spec.Type = value
		case "user-data":
			spec.UserData = []byte(s.expanded(value))
		case "config":
			if err := yaml.Unmarshal([]byte(s.expanded(value)), &config); err != nil {
				return nil, fmt.Errorf("%s: %w", value, err)
			}
		case "imds-tags":
			spec.Metadata.Tags = value != "off"
		default:
			return nil, fmt.Errorf("instance: unknown key %q", key)
		}
	}
	m, err := s.machineFor(name, group, spec, config)
	if err != nil {
		return nil, err
	}
	return m, m.ServeMetadata(context.Background(), 1)
}

// expanded returns a file's text with $STORE, $WORK and the like expanded. It keeps other variables, since user-data may be a shell
// script.
func (s script) expanded(name string) string {
	text := s.ReadFile(name)
	for _, key := range []string{"STORE", "WORK", "MIRROR", "S3", "PROXY"} {
		text = strings.ReplaceAll(text, "$"+key, s.Getenv(key))
	}
	for key, value := range s.keys() {
		text = strings.ReplaceAll(text, "$"+key, value)
	}
	return text
}

// keys returns the public keys created by `keypair`.
func (s script) keys() map[string]string {
	all := map[string]string{}
	found, _ := filepath.Glob(filepath.Join(s.Getenv("WORK"), "*.key"))
	for _, path := range found {
		name := strings.TrimSuffix(filepath.Base(path), ".key")
		all[name] = s.Getenv(name)
	}
	return all
}

func fault(s script, args []string) error {
	effects := map[string]cloud.Effect{"deny": cloud.Deny, "throttle": cloud.Throttle, "fail": cloud.ServerError}
	if len(args) < 2 || s.site == nil {
		return errors.New("usage: fault SERVICE[/ACTION] EFFECT [COUNT], after the first instance")
	}
	effect, ok := effects[args[1]]
	if !ok {
		return fmt.Errorf("fault: no effect %q", args[1])
	}
	f := cloud.Fault{Do: effect}
	f.Service, f.Action, _ = strings.Cut(args[0], "/")
	if len(args) == 3 {
		var err error
		if f.Count, err = strconv.Atoi(args[2]); err != nil {
			return err
		}
	}
	s.site.Cloud.Faults().Add(f)
	return nil
}

func volume(s script, args []string) error {
	if len(args) < 2 {
		return errors.New("usage: volume ID KEY=VALUE,... [stuck]")
	}
	if err := s.open(); err != nil {
		return err
	}
	v := cloud.Volume{ID: args[0], SizeGiB: 20, Tags: map[string]string{}, Stuck: len(args) > 2}
	for tag := range strings.SplitSeq(args[1], ",") {
		key, value, _ := strings.Cut(tag, "=")
		v.Tags[key] = value
	}
	s.site.Cloud.CreateVolume(v)
	return nil
}

// createKey makes a KMS key that instances may use.
func createKey(s script, _ []string) error {
	if err := s.open(); err != nil {
		return err
	}
	key := s.site.Cloud.CreateMultiRegionKey()
	key.Allow(site.Role, "Encrypt", "Decrypt")
	s.Setenv("KMSKEY", key.ARN)
	return nil
}

func allow(s script, args []string) error { return s.site.Allow(context.Background(), args...) }

func eventually(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) == 0 {
		ts.Fatalf("usage: eventually [!] PROGRAM [ARG...]")
	}
	fails := args[0] == "!"
	if fails {
		args = args[1:]
	}
	// Each attempt starts a process, so the pauses grow with the wait.
	for start := time.Now(); ; time.Sleep(min(100*time.Millisecond+time.Since(start)/5, time.Second)) {
		err := ts.Exec(args[0], args[1:]...)
		if (err != nil) == fails {
			return
		}
		if time.Since(start) > patience {
			ts.Fatalf("not within %s: %s: %v", patience, strings.Join(args, " "), err)
		}
	}
}

// answers polls a URL until it returns 200.
func answers(s script, args []string) error {
	if len(args) != 1 {
		return errors.New("usage: answers URL")
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return wait.For(ctx, args[0], func() error { return ask(args[0]) })
}

func ask(url string) error {
	client := http.Client{Timeout: 2 * time.Second}
	response, err := client.Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", url, response.Status)
	}
	return nil
}

func wellformed(s script, args []string) error {
	if len(args) != 1 {
		return errors.New("usage: wellformed FILE")
	}
	tokens := xml.NewDecoder(strings.NewReader(s.ReadFile(args[0])))
	for {
		if _, err := tokens.Token(); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("%s: %w", args[0], err)
		}
	}
}

func hangup(s script, _ []string) error {
	now, err := s.current.Status()
	if err != nil {
		return err
	}
	return syscall.Kill(now.Agent.PID, syscall.SIGHUP)
}

// metadata sets a value in the current instance's metadata service.
func metadata(s script, args []string) error {
	if len(args) != 2 || s.current == nil {
		return errors.New("usage: metadata PATH VALUE, after instance")
	}
	s.site.Cloud.SetMetadata(s.current.ID, args[0], args[1])
	return nil
}

// tag adds tags to the current instance, as Auto Scaling does after the launch.
func tag(s script, args []string) error {
	tags := map[string]string{}
	for _, arg := range args {
		key, value, _ := strings.Cut(arg, "=")
		tags[key] = value
	}
	return s.site.Cloud.SetTags(s.current.ID, tags)
}
