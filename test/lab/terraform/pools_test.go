//go:build terraform

package terraform

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"rekindle/test/lab/labtest"
)

// gpuPools takes the AMI of the pool gpu, and a tag's value.
const gpuPools = `tags = { team = %[2]q }
config = "metrics: {}"
pools = {
  general = {}
  gpu = {
    ami_id = %[1]q, instance_types = ["g4dn.xlarge"], tenancy = "dedicated", capacity_reservation = "cr-0123456789abcdef0"
    policy_arns = {}, max_instance_lifetime = 604800, volume_type = "io2", volume_iops = 5000
    volumes = [{ device = "/dev/sdf", size = 500, path = "/var/lib/containerd" }]
    refresh = { min_healthy_percent = 75 }
  }
}`

// pools is a cluster with a pool on its own AMI.
type pools struct {
	*workspace
	m         *moto
	base, gpu string // AMIs
}

func TestPools(t *testing.T) {
	t.Parallel()
	for _, partition := range partitions {
		t.Run(partition.name, func(t *testing.T) {
			t.Parallel()
			m := startMoto(t, partition.region)
			p := &pools{workspace: newWorkspace(t, m, partition.program, "small"), m: m, base: m.register(t, "base"), gpu: m.register(t, "gpu")}

			labtest.Step(&t, "mistakes are errors", p.refuse)
			labtest.Step(&t, "the first launch has no trial", p.launch)
			labtest.Step(&t, "a change of tags replaces no node", p.retag)
			labtest.Step(&t, "a bad AMI changes no group", p.tryBad)
			labtest.Step(&t, "a good AMI reaches its pool after a trial", p.tryGood)
			labtest.Step(&t, "the way back has no trial", p.goBack)
		})
	}
}

func (p *pools) refuse(t *testing.T) {
	t.Helper()
	p.override(t, `masters = { taints = [] }
proxy = { noproxy = [] }
pools = { a = { taint = [], taints = toset([{ key = "a", effect = "NoSchedule" }]), tenancy = "own", refresh = { surge = 1 }, volumes = [{ device = "/dev/sdf", size = 1, mount = "/var/a" }] } }`)
	out, err := p.run(t, "plan", "-no-color", "-var", "ami_id=")
	for _, want := range []string{"masters.taints is", "proxy.noproxy is", "pools.a.taint is", "a.refresh.surge is", "a.volumes[0].mount is", "a: tenancy is"} {
		if err == nil || !strings.Contains(out, want) {
			t.Fatalf("got %v, want an error with %q:\n%s", err, want, lastWords(out))
		}
	}
}

func (p *pools) launch(t *testing.T) {
	t.Helper()
	p.override(t, fmt.Sprintf(gpuPools, p.gpu, "a"))
	p.apply(t, map[string]any{"ami_id": p.base})
	p.must(t, "plan", "-detailed-exitcode")
	p.wantImages(t, "demo-general "+p.base, "demo-gpu "+p.gpu, "demo-master "+p.base)

	gpu, userData := p.m.template(t.Context(), t, "demo-gpu"), p.outputs(t).UserData
	got := fmt.Sprintln(*gpu.IamInstanceProfile.Name, gpu.Placement.Tenancy, gpu.BlockDeviceMappings[0].Ebs.VolumeType,
		*gpu.BlockDeviceMappings[1].DeviceName, *gpu.CapacityReservationSpecification.CapacityReservationTarget.CapacityReservationId)
	if want := "demo-pool-gpu dedicated io2 /dev/sdf cr-0123456789abcdef0\n"; got != want {
		t.Errorf("the pool's template: got %s, want %s", got, want)
	}
	for group, want := range map[string]string{"master": "demo-pool-gpu", "gpu": "/var/lib/containerd", "general": "metrics: {}"} {
		if !strings.Contains(userData[group], want) {
			t.Errorf("the user-data of %s lacks %s:\n%s", group, want, userData[group])
		}
	}
}

func (p *pools) retag(t *testing.T) {
	t.Helper()
	p.override(t, fmt.Sprintf(gpuPools, p.gpu, "b"))
	p.apply(t, nil)
	p.must(t, "plan", "-detailed-exitcode")

	p.m.checkNoTag(t, "moto:refresh")
	if got := asJSON(t, p.m.template(t.Context(), t, "demo-gpu").TagSpecifications); strings.Count(got, `"Value":"b"`) != 2 {
		t.Errorf("got %s, want the new tag for instances and for volumes", got)
	}
}

func (p *pools) tryBad(t *testing.T) {
	t.Helper()
	file := filepath.Join(p.dir, "../../trial.tf")
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	write(t, file, strings.Replace(string(text), " + 15}m", " + 15}s", 1))

	bad := p.m.register(t, "bad")
	if out, err := p.run(t, "apply", "-auto-approve", "-no-color", "-var", "ami_id="+bad); err == nil || !strings.Contains(out, "demo-trial-"+bad) {
		t.Fatalf("got %v, want the trial's failure:\n%s", err, lastWords(out))
	}
	p.wantImages(t, "demo-general "+p.base, "demo-gpu "+p.gpu, "demo-master "+p.base, "demo-trial-"+bad+" "+bad)
	if got := *p.m.template(t.Context(), t, "demo-master").ImageId; got != p.base {
		t.Errorf("the masters' template has %s, want %s", got, p.base)
	}

	for _, r := range p.resources(t, "aws_") {
		if r.CreateBeforeDestroy {
			t.Errorf("%s has create_before_destroy, so it cannot be replaced under its name", r.Attributes["id"])
		}
	}

	p.apply(t, nil)
	p.wantImages(t, "demo-general "+p.base, "demo-gpu "+p.gpu, "demo-master "+p.base)
	p.m.checkNoTag(t, "moto:refresh")
}

func (p *pools) tryGood(t *testing.T) {
	t.Helper()
	next := p.m.register(t, "next")
	p.override(t, fmt.Sprintf(gpuPools, next, "b"))
	p.apply(t, nil)
	p.wantImages(t, "demo-general "+p.base, "demo-gpu "+p.gpu+" 75-100", "demo-master "+p.base, "demo-trial-"+next+" "+next)
	if got := p.m.template(t.Context(), t, "demo-trial-"+next).InstanceType; got != "g4dn.xlarge" {
		t.Errorf("the trial has %s, want the pool's type", got)
	}

	p.m.endTrial(t, next)
	p.must(t, "plan", "-detailed-exitcode")
}

func (p *pools) goBack(t *testing.T) {
	t.Helper()
	p.override(t, fmt.Sprintf(gpuPools, p.gpu, "b"))
	p.apply(t, nil)
	p.wantImages(t, "demo-general "+p.base, "demo-gpu "+p.gpu+" 75-100", "demo-master "+p.base)
	if got := *p.m.template(t.Context(), t, "demo-gpu").ImageId; got != p.gpu {
		t.Errorf("the pool's template has %s, want %s", got, p.gpu)
	}

	p.override(t, strings.Replace(fmt.Sprintf(gpuPools, p.gpu, "b"), "policy_arns = {},", "", 1))
	if out, err := p.run(t, "plan", "-no-color"); err == nil || !strings.Contains(out, "Without policy_arns") {
		t.Errorf("got %v, want the pool's role kept:\n%s", err, lastWords(out))
	}
}

// wantImages checks each running instance's group and AMI, and the percentages of its refresh if there was one.
func (p *pools) wantImages(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	for _, i := range p.m.instances(t) {
		got = append(got, strings.TrimSpace(tagsOf(i)["aws:autoscaling:groupName"]+" "+*i.ImageId+" "+tagsOf(i)["moto:refresh"]))
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("got the instances %q, want %q", got, want)
	}
}

// endTrial carries out the scheduled action of a trial's group, which Moto only stores.
func (m *moto) endTrial(t *testing.T, ami string) {
	t.Helper()
	client, group := autoscaling.NewFromConfig(m.config()), new("demo-trial-"+ami)
	found, err := client.DescribeScheduledActions(t.Context(), &autoscaling.DescribeScheduledActionsInput{AutoScalingGroupName: group})
	if err != nil || len(found.ScheduledUpdateGroupActions) != 1 {
		t.Fatalf("%s has no scheduled action: %v", *group, err)
	}

	action := found.ScheduledUpdateGroupActions[0]
	_, err = client.UpdateAutoScalingGroup(t.Context(),
		&autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: group, MinSize: action.MinSize, DesiredCapacity: action.DesiredCapacity})
	if err != nil {
		t.Fatal(err)
	}
}
