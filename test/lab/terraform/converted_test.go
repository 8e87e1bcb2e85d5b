//go:build terraform

package terraform

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"rekindle/test/lab/binaries"
)

// The module takes the variables of `rekindle convert`, as docs/guides/move-in.md gives them to it.
func TestConverted(t *testing.T) {
	t.Parallel()
	m := startMoto(t, "eu-central-1")
	w := newWorkspace(t, m, "tofu", "small")
	w.dir = filepath.Join(w.dir, "../..")
	w.must(t, "init")

	client := ec2.NewFromConfig(m.config())
	vpc, err := client.CreateVpc(t.Context(), &ec2.CreateVpcInput{CidrBlock: new("10.0.0.0/16")})
	if err != nil {
		t.Fatal(err)
	}
	subnet, errSubnet := client.CreateSubnet(t.Context(), &ec2.CreateSubnetInput{VpcId: vpc.Vpc.VpcId, CidrBlock: new("10.0.0.0/20")})
	old, errGroup := client.CreateSecurityGroup(t.Context(), &ec2.CreateSecurityGroupInput{VpcId: vpc.Vpc.VpcId, GroupName: new("old"), Description: new("old")})
	sample, err := os.ReadFile("../../../operator/move/convert/testdata/kops.yaml")
	program, errProgram := filepath.Abs("../../../bin/rekindle")
	if errSubnet != nil || errGroup != nil || err != nil || errProgram != nil {
		t.Fatal(errSubnet, errGroup, err, errProgram)
	}

	input := strings.NewReplacer("vpc-0a", *vpc.Vpc.VpcId, "subnet-0a", *subnet.Subnet.SubnetId, "subnet-0b", *subnet.Subnet.SubnetId,
		"\n  networkID:", "\n  egressProxy: {httpProxy: {host: proxy.corp, port: 3128}, excludes: .corp}\n  networkID:",
		"{role: Master,", "{role: Master, additionalSecurityGroups: ["+*old.GroupId+"],").Replace(string(sample))
	write(t, filepath.Join(w.dir, "kops.yaml"), input)
	if out, err := w.command(t, program, "convert", "kops", "kops.yaml", "--to", "shop"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	ami := newMachines(t, m, binaries.Set{}).register(t, "first")
	w.must(t, "apply", "-auto-approve", "-parallelism=30", "-var-file=shop/.converted/terraform.tfvars.json", "-var", "ami_id="+ami)

	store, userData := w.must(t, "output", "-raw", "store"), w.must(t, "output", "-json", "user_data")
	if !strings.HasSuffix(store, "/shop.k8s.local") || !strings.Contains(userData, `\"cluster\": \"shop.k8s.local\"`) {
		t.Errorf("want the cluster's own name in the store and the user-data, got %s and %s", store, userData)
	}
	if !strings.Contains(userData, `\"url\": \"http://proxy.corp:3128\"`) || !strings.Contains(userData, `\"noProxy\":`) {
		t.Errorf("want the proxy in the user-data, got %s", userData)
	}
	if groups := m.template(t.Context(), t, "shop-master").NetworkInterfaces[0].Groups; !slices.Contains(groups, *old.GroupId) {
		t.Errorf("the masters have the security groups %q, want %s among them", groups, *old.GroupId)
	}
	checkConvertedPools(t, m, w)
	for _, group := range w.resources(t, "aws_security_group.") {
		if tags, _ := group.Attributes["tags"].(map[string]any); tags["KubernetesCluster"] != nil {
			t.Errorf("%v has the cluster's tag beside the old group, so the cloud controller would fail", group.Key)
		}
	}
	for _, rule := range w.resources(t, "aws_vpc_security_group_ingress_rule.") {
		if rule.Attributes["from_port"] == 6443.0 {
			t.Errorf("a rule opens 6443, and the API listens on 443: %v", rule.Attributes)
		}
	}
}

func checkConvertedPools(t *testing.T, m *moto, w *workspace) {
	t.Helper()
	edge := m.template(t.Context(), t, "shop-edge")
	disk := edge.BlockDeviceMappings[0].Ebs
	got := fmt.Sprint(aws.ToBool(edge.NetworkInterfaces[0].AssociatePublicIpAddress), aws.ToInt32(disk.VolumeSize), aws.ToInt32(disk.Iops),
		aws.ToInt32(disk.Throughput), edge.Monitoring != nil)
	if want := "true 128 4000 250 true"; got != want {
		t.Errorf("public address, size, IOPS, throughput and monitoring are %s, want %s", got, want)
	}

	for _, group := range w.resources(t, "aws_autoscaling_group.pool") {
		text := fmt.Sprint(group.Attributes)
		for _, ofBatch := range []string{"cluster-autoscaler/enabled", "on_demand_base_capacity:1 ", "above_base_capacity:20 ", "spot_max_price:0.2"} {
			if want := group.Key == "batch-nodes"; strings.Contains(text, ofBatch) != want {
				t.Errorf("pool %v: want %q to be %t in %s", group.Key, ofBatch, want, text)
			}
		}
	}
}
