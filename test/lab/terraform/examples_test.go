//go:build terraform

package terraform

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"rekindle/agent/facts"
	"rekindle/operator/iam"
	"rekindle/test/lab/binaries"
	"rekindle/test/lab/demo"
	"rekindle/test/lab/keyspace"
	"rekindle/test/lab/labtest"
)

// partitions has a region of each, and the program that applies there.
var partitions = []struct{ name, region, program string }{
	{"aws", "eu-central-1", "terraform"}, {"aws-cn", "cn-northwest-1", "tofu"}, {"aws-us-gov", "us-gov-west-1", "tofu"},
}

// walk is one example's way from an empty account to an empty account.
type walk struct {
	*testing.T // of the current step
	*workspace
	machines *machines
	assets   string
}

// gather builds the simulated nodes' programs, and a directory to publish.
func gather(t *testing.T) (binaries.Set, string) {
	t.Helper()
	programs, err := binaries.Build(t.Context(), t.TempDir(), "../../../bin/rekindle", binaries.Default)
	if err != nil {
		t.Fatal(err)
	}
	assets := filepath.Join(t.TempDir(), "assets")
	if err := demo.Assets(t.Context(), assets, t.TempDir(), programs, demo.Roles, ""); err != nil {
		t.Fatal(err)
	}

	return programs, assets
}

func TestExamples(t *testing.T) {
	t.Parallel()
	programs, assets := gather(t)
	for _, example := range []string{"small", "production", "closed"} {
		for _, p := range partitions {
			t.Run(example+"/"+p.name, func(t *testing.T) {
				t.Parallel()
				m := startMoto(t, p.region)
				w := &walk{T: t, workspace: newWorkspace(t, m, p.program, example), machines: newMachines(t, m, programs), assets: assets}
				w.override(t, allAddons())
				for _, step := range []struct {
					name string
					do   func()
				}{
					{"the store comes before the AMI", w.publish},
					{"a second plan is empty", w.launch},
					{"the policies are those of rekindle iam", w.comparePolicies},
					{"the add-ons have their roles", w.checkAddonRoles},
					{"only masters upload audit logs, and only on request", func() { w.compareUserData(example == "production") }},
					{"agents boot and complete their hooks", w.boot},
					{"the doctor finds nothing wrong", w.examine},
					{"the masters are terminated and the data comes back", w.loseMasters},
					{"a new AMI replaces masters one at a time", w.changeAMI},
					{"destroy needs force_destroy", w.destroy},
				} {
					labtest.Step(&w.T, step.name, func(*testing.T) { step.do() })
				}
			})
		}
	}
}

func (w *walk) rekindle(args ...string) string {
	out, err := w.command(w.T, w.machines.programs.Rekindle, args...)
	if err != nil {
		w.Fatalf("rekindle %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

func (w *walk) publish() {
	w.apply(w.T, map[string]any{"name": "demo", "ami_id": ""})
	if running := w.machines.instances(w.T); len(running) > 0 {
		w.Errorf("%d instances run without an AMI", len(running))
	}
	w.rekindle("publish", w.assets, w.outputs(w.T).Store)
}

func (w *walk) launch() {
	w.apply(w.T, map[string]any{"ami_id": w.machines.register(w.T, "first")})
	w.must(w.T, "plan", "-detailed-exitcode")

	for pool, group := range w.outputs(w.T).Groups {
		w.machines.checkHooks(w.T, group, 180)
		check, wanted := *w.machines.group(w.T, group).HealthCheckType, cmp.Or(map[string]string{"master": "EBS"}[pool], "EC2")
		if check != wanted {
			w.Errorf("the health check of %s: got %s, want %s", group, check, wanted)
		}

		if pool == "master" {
			w.checkMaintenancePolicy(group)
		}

		template := w.machines.template(w.Context(), w.T, group)
		imds := template.MetadataOptions
		got := fmt.Sprintln(imds.HttpTokens, *imds.HttpPutResponseHopLimit, imds.InstanceMetadataTags, *template.BlockDeviceMappings[0].DeviceName)
		if want := "required 1 enabled /dev/sda1\n"; got != want {
			w.Errorf("%s: got %s, want %s", group, got, want)
		}
	}
}

// checkMaintenancePolicy checks that a group terminates an unhealthy master first, and keeps all others.
func (w *walk) checkMaintenancePolicy(name string) {
	group := w.machines.group(w.T, name)
	policy := group.InstanceMaintenancePolicy
	if policy == nil {
		w.Fatalf("%s has no maintenance policy", name)
	}

	got := fmt.Sprintf("%d-%d", *policy.MinHealthyPercentage, *policy.MaxHealthyPercentage)
	if want := map[int32]string{1: "0-100", 3: "66-100"}[*group.DesiredCapacity]; got != want {
		w.Errorf("the maintenance policy of %s: got %s, want %s", name, got, want)
	}
}

// comparePolicies checks that each group's role has all that its user-data needs, and that a closed network has an endpoint for it.
func (w *walk) comparePolicies() {
	granted := map[any]iam.Policy{}
	for _, r := range w.resources(w.T, "aws_iam_role_policy.node") {
		granted[r.Key] = w.parse(r.Attributes["policy"].(string))
	}

	made, file := w.outputs(w.T), filepath.Join(w.TempDir(), "user-data")
	for pool, userData := range made.UserData {
		write(w.T, file, userData)
		_, role, _ := strings.Cut(userData, `"role": "`)
		role, _, _ = strings.Cut(role, `"`)
		printed := w.rekindle("iam", filepath.Join(w.assets, "cluster.yaml"), file, "--role", role, "--partition", facts.PartitionOf(w.machines.region))

		for _, s := range w.parse(printed).Statement {
			if !slices.ContainsFunc(granted[role].Statement, func(g iam.Statement) bool { return reflect.DeepEqual(g, s) }) {
				w.Errorf("the role of %s lacks %+v", pool, s)
			}
			service, _, _ := strings.Cut(s.Action[0], ":")
			callsKMS := slices.Contains(s.Action, "kms:Encrypt") // S3 uses the other keys for the node
			reached := slices.Contains(made.Services, service) || slices.Contains(made.Services, service+".api")
			if !reached && (service != "kms" || callsKMS) {
				w.Errorf("%s needs %s, and aws_services has only %q", pool, service, made.Services)
			}
		}
	}
	if closed := len(w.resources(w.T, "aws_nat_gateway")) == 0; closed && len(w.resources(w.T, "aws_vpc_endpoint.")) != len(made.Services) {
		w.Errorf("the closed network lacks an endpoint for one of %q", made.Services)
	}
}

// compareUserData checks the settings that the module adds.
func (w *walk) compareUserData(auditLogs bool) {
	for pool, userData := range w.outputs(w.T).UserData {
		got, want := strings.Contains(userData, `"audit":`), auditLogs && pool == "master"
		if got != want {
			w.Errorf("audit in the user-data of %s: got %t, want %t", pool, got, want)
		}
		if !strings.Contains(userData, `"mode": "replace"`) {
			w.Errorf("the user-data of %s lacks health.mode: replace", pool)
		}
		if strings.Contains(userData, `"fips":`) || strings.Contains(userData, `"proxy":`) {
			w.Errorf("the user-data of %s has fips or a proxy by default", pool)
		}
	}
}

func (w *walk) parse(text string) (p iam.Policy) {
	if err := json.Unmarshal([]byte(text), &p); err != nil {
		w.Fatalf("%v\n%s", err, text)
	}
	return p
}

// awaitTag waits until all instances have a tag that run_moto.py sets.
func (w *walk) awaitTag(key, want string) {
	await(w.T, key+"="+want, 2*time.Minute, func() error {
		for _, i := range w.machines.instances(w.T) {
			if got := tagsOf(i)[key]; got != want {
				return fmt.Errorf("%s has %q", *i.InstanceId, got)
			}
		}
		return nil
	})
}

func (w *walk) boot() {
	w.machines.boot(w.T)
	w.awaitTag("moto:rekindle-launch", "CONTINUE")

	// A control: Moto does enforce the policies.
	for _, m := range w.machines.running {
		if m.tags["rekindle:role"] == "master" {
			continue
		}
		minion := *w.workspace
		minion.env = append(slices.Clone(w.env), "AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY=", "AWS_EC2_METADATA_DISABLED=false",
			"AWS_EC2_METADATA_SERVICE_ENDPOINT=http://"+m.address+":1338", "HTTP_PROXY=")
		out, err := minion.command(w.T, w.machines.programs.Rekindle, "kubeconfig", w.outputs(w.T).Store)
		if err == nil || !strings.Contains(out, "s3:GetObject") {
			w.Errorf("a minion asks for an administrator's kubeconfig: %v\n%s", err, out)
		}
		break
	}
}

// examine runs the doctor on the account and on each node. The simulated nodes' disk may be small.
func (w *walk) examine() {
	targets := [][]string{{w.outputs(w.T).Store}}
	for _, m := range w.machines.running {
		targets = append(targets, []string{"--root", m.Root})
	}

	for i, target := range targets {
		at := *w.workspace
		if i > 0 {
			at.env = []string{} // the node's own credentials
		}
		out, err := at.command(w.T, w.machines.programs.Rekindle, append([]string{"doctor"}, target...)...)
		if !strings.Contains(out, "CHECK") || regexp.MustCompile(` (failed|unknown) `).MatchString(out) || i == 0 && err != nil {
			w.Errorf("doctor %s: %v\n%s", target, err, out)
		} else if i < 2 {
			w.Log("\n" + out)
		}
	}
}

// etcd connects to a master's member.
func (w *walk) etcd() *clientv3.Client {
	master := w.machines.masters()[0]
	secure, err := keyspace.Identity(master.Node, "etcd/healthcheck-client")
	if err != nil {
		w.Fatal(err)
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{"https://" + master.address + ":2379"}, TLS: secure, Logger: zap.NewNop()})
	if err != nil {
		w.Fatal(err)
	}
	w.Cleanup(func() { client.Close() })
	return client
}

// storeMotto writes a key, and waits until the store has it.
func (w *walk) storeMotto() {
	written, err := w.etcd().Put(w.Context(), "/test/motto", "it comes back")
	if err != nil {
		w.Fatal(err)
	}
	await(w.T, "the write is in the store", 2*time.Minute, func() error {
		for _, m := range w.machines.masters() {
			if s, err := m.Status(); err == nil && s.Etcd[0].Delta != nil && s.Etcd[0].Delta.Reaches >= written.Header.Revision {
				return nil
			}
		}
		return errors.New("no master has stored it")
	})
}

func (w *walk) loseMasters() {
	w.storeMotto()
	old, ended := w.machines.masters(), new(ec2.TerminateInstancesInput)
	for _, m := range old {
		ended.InstanceIds = append(ended.InstanceIds, m.ID)
	}
	w.machines.end(w.T, old)
	if _, err := ec2.NewFromConfig(w.machines.config()).TerminateInstances(w.Context(), ended); err != nil {
		w.Fatal(err)
	}
	w.machines.boot(w.T)

	found, err := w.etcd().Get(w.Context(), "/test/motto")
	if err != nil || len(found.Kvs) != 1 || len(w.machines.masters()) != len(old) {
		w.Fatalf("%d masters of %d: %+v, %v", len(w.machines.masters()), len(old), found, err)
	}

	store := w.outputs(w.T).Store
	await(w.T, "rekindle status says HEALTHY", 2*time.Minute, func() error {
		if out, err := w.command(w.T, w.machines.programs.Rekindle, "status", store); err != nil {
			return fmt.Errorf("%w\n%s", err, out)
		}
		return nil
	})
}

func (w *walk) changeAMI() {
	w.machines.endAll(w.T)
	second := w.machines.register(w.T, "second")
	w.apply(w.T, map[string]any{"ami_id": second})
	w.machines.endTrial(w.T, second)
	w.apply(w.T, nil)
	w.checkKarpentersAMI(second)
	w.awaitTag("moto:refresh", "100-110")
}

func (w *walk) destroy() {
	if out, err := w.run(w.T, "plan", "-var", "name=other"); err == nil || !strings.Contains(out, "set name and bucket_name back") {
		w.Errorf("another name is accepted: %v\n%s", err, lastWords(out))
	}

	before := len(w.resources(w.T, "aws_"))
	out, err := w.run(w.T, "destroy", "-auto-approve")
	if left := len(w.resources(w.T, "aws_")); err == nil || !strings.Contains(out, "apply force_destroy = true first") || left != before {
		w.Fatalf("%d resources of %d are left: %v\n%s", left, before, err, lastWords(out))
	}

	w.apply(w.T, map[string]any{"force_destroy": true})
	w.must(w.T, "destroy", "-auto-approve", "-parallelism=30")
	if left, running := w.resources(w.T, ""), w.machines.instances(w.T); len(left)+len(running) > 0 {
		w.Errorf("%d resources and %d instances are left", len(left), len(running))
	}
}
