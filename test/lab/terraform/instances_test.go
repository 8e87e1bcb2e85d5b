//go:build terraform

package terraform

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"rekindle/agent/facts"
	"rekindle/test/lab/binaries"
	"rekindle/test/lab/image"
	"rekindle/test/lab/labtest"
	"rekindle/test/lab/node"
)

// machines runs a simulated node for each of Moto's instances. Moto has no metadata service, so each gets one here.
type machines struct {
	*moto
	dir      string
	programs binaries.Set
	running  map[string]*machine
}

type machine struct {
	*node.Node
	address string
	tags    map[string]string
	imds    *http.Server
}

func newMachines(t *testing.T, m *moto, programs binaries.Set) *machines {
	t.Helper()
	all := &machines{moto: m, dir: t.TempDir(), programs: programs, running: map[string]*machine{}}
	t.Cleanup(func() {
		all.endAll(t)
		if t.Failed() {
			labtest.TellLogs(t, all.dir, "WARN", "ERROR")
		}
	})
	return all
}

// instances returns Moto's running instances.
func (m *moto) instances(t *testing.T) (all []types.Instance) {
	t.Helper()
	found, err := ec2.NewFromConfig(m.config()).DescribeInstances(t.Context(), &ec2.DescribeInstancesInput{
		Filters: []types.Filter{{Name: new("instance-state-name"), Values: []string{"running"}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range found.Reservations {
		all = append(all, r.Instances...)
	}
	return all
}

func tagsOf(i types.Instance) map[string]string {
	tags := map[string]string{}
	for _, tag := range i.Tags {
		tags[*tag.Key] = aws.ToString(tag.Value)
	}
	return tags
}

// boot starts the instances that have no node yet, and waits until all nodes are ready.
func (all *machines) boot(t *testing.T) {
	t.Helper()
	for _, i := range all.instances(t) {
		if all.running[*i.InstanceId] == nil {
			all.running[*i.InstanceId] = all.start(t, i)
		}
	}

	await(t, fmt.Sprint(len(all.running), " nodes are ready"), 5*time.Minute, func() error {
		for id, m := range all.running {
			s, err := m.Status()
			if err != nil {
				return err
			}
			if s.State != "ready" {
				return fmt.Errorf("%s is %s: %s %v", id, s.State, s.Message, s.Waits)
			}
		}
		return nil
	})
}

func (all *machines) start(t *testing.T, i types.Instance) *machine {
	t.Helper()
	id, address := *i.InstanceId, *i.PrivateIpAddress
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address+":1338")
	if err != nil {
		t.Fatal(err)
	}
	m := &machine{address: address, tags: tagsOf(i), imds: &http.Server{Handler: all.metadata(t, i), ReadHeaderTimeout: time.Minute}}
	go func() { _ = m.imds.Serve(listener) }() // until end closes it

	// The image has only what the simulation needs. All else comes from the module.
	config := fmt.Sprintf(`{aws: {pathStyle: true, endpoints: {imds: "http://%[2]s:1338", s3: %[1]q, ec2: %[1]q, autoscaling: %[1]q, sts: %[1]q,
  kms: %[1]q, route53: %[1]q}}, etcd: {runAs: unit}, metrics: {listen: "off"}, kubelet: {config: {address: %[2]s, healthzBindAddress: %[2]s}}}`,
		all.url(), address)
	root := filepath.Join(all.dir, "nodes", id, "root")
	files := map[string]string{"/etc/rekindle/10-lab.yaml": config}
	if err := image.Make(root, image.Options{Standin: all.programs.Standin, Agent: all.programs.Rekindle, Files: files}); err != nil {
		t.Fatal(err)
	}

	m.Node = node.New(node.Options{
		ID: id, Root: root, Log: filepath.Join(root, "../agent.log"), Binary: all.programs.Rekindle,
		Args: []string{"run", "--root", root, "--units", "process", "--log-format", "text"},
		Env:  []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=" + filepath.Join(root, "root"), "TMPDIR=" + os.TempDir()},
	})
	if err := m.Start(); err != nil {
		t.Fatal(err)
	}
	return m
}

// end cuts the power of machines.
func (all *machines) end(t *testing.T, ended []*machine) {
	t.Helper()
	for _, m := range ended {
		if err := errors.Join(m.Destroy(), m.imds.Close()); err != nil {
			t.Error(err)
		}
		delete(all.running, m.ID)
	}
}

func (all *machines) endAll(t *testing.T) {
	t.Helper()
	all.end(t, slices.Collect(maps.Values(all.running)))
}

func (all *machines) masters() []*machine {
	return slices.DeleteFunc(slices.Collect(maps.Values(all.running)), func(m *machine) bool { return m.tags["rekindle:role"] != "master" })
}

// metadataKey is what EC2 demands of a tag's key if the metadata service has the tags. Moto does not check it.
var metadataKey = regexp.MustCompile(`^[\w+=,.@:-]{1,255}$`)

// metadata returns an instance's metadata service, with the user-data, the tags and the role of its launch template.
func (m *moto) metadata(t *testing.T, i types.Instance) http.Handler {
	t.Helper()
	tags, partition := tagsOf(i), facts.PartitionOf(m.region)
	template := m.template(t.Context(), t, tags["aws:autoscaling:groupName"])
	userData, err := base64.StdEncoding.DecodeString(*template.UserData)
	if err != nil {
		t.Fatal(err)
	}
	role := *template.IamInstanceProfile.Name // the module names each profile after its role
	assumed, err := sts.NewFromConfig(m.config()).AssumeRole(t.Context(), &sts.AssumeRoleInput{
		RoleArn: new("arn:" + partition + ":iam::" + account + ":role/" + role), RoleSessionName: i.InstanceId,
	})
	if err != nil {
		t.Fatal(err)
	}

	key, domain := assumed.Credentials, map[string]string{"aws-cn": ".cn"}[partition]
	answers := map[string]string{
		"user-data": string(userData),
		"dynamic/instance-identity/document": asJSON(t, map[string]any{
			"instanceId": i.InstanceId, "instanceType": i.InstanceType, "imageId": i.ImageId, "accountId": account, "region": m.region,
			"availabilityZone": i.Placement.AvailabilityZone, "privateIp": i.PrivateIpAddress,
		}),
		"meta-data/mac":                                "02:00:00:00:00:01",
		"meta-data/services/partition":                 partition,
		"meta-data/services/domain":                    "amazonaws.com" + domain,
		"meta-data/autoscaling/target-lifecycle-state": "InService",
		"meta-data/iam/security-credentials/":          role,
		"meta-data/iam/security-credentials/" + role: asJSON(t, map[string]any{
			"Code": "Success", "AccessKeyId": key.AccessKeyId, "SecretAccessKey": key.SecretAccessKey, "Token": key.SessionToken, "Expiration": key.Expiration,
		}),
		"meta-data/tags/instance": strings.Join(slices.Sorted(maps.Keys(tags)), "\n"),
	}
	for name, value := range tags {
		if !metadataKey.MatchString(name) {
			t.Errorf("EC2 would refuse to launch an instance with the tag %q", name)
		}
		answers["meta-data/tags/instance/"+name] = value
	}
	return serveMetadata(answers)
}

func serveMetadata(answers map[string]string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch text, found := answers[strings.TrimPrefix(r.URL.Path, "/latest/")]; {
		case r.Method == http.MethodPut:
			w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "21600")
			fmt.Fprint(w, "token")
		case found:
			fmt.Fprint(w, text)
		default:
			http.NotFound(w, r)
		}
	}
}

// template returns a group's launch template, which has the group's name.
func (m *moto) template(ctx context.Context, t *testing.T, group string) *types.ResponseLaunchTemplateData {
	t.Helper()
	found, err := ec2.NewFromConfig(m.config()).DescribeLaunchTemplateVersions(ctx, &ec2.DescribeLaunchTemplateVersionsInput{
		LaunchTemplateName: &group, Versions: []string{"$Latest"},
	})
	if err != nil {
		t.Fatal(err)
	}
	return found.LaunchTemplateVersions[0].LaunchTemplateData
}

func asJSON(t *testing.T, value any) string {
	t.Helper()
	text, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
