//go:build terraform

package terraform

import (
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"rekindle/internal/doctest"
	"rekindle/test/lab/binaries"
	"rekindle/test/lab/labtest"
)

const firstZone, secondZone = "eu-central-1a", "eu-central-1b"

// A living cluster gets etcd's volume, moves it to another zone, and gives it up, as docs/guides/volumes.md and zone-loss.md say.
// Simulated nodes have no disks, so the test attaches the volume.
func TestVolumes(t *testing.T) {
	t.Parallel()
	for _, program := range []string{"tofu", "terraform"} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			agent, err := filepath.Abs("../../../bin/rekindle")
			if err != nil {
				t.Fatal(err)
			}
			m := startMoto(t, "eu-central-1")
			w := &walk{T: t, workspace: newWorkspace(t, m, program, "small"), assets: t.TempDir()}
			w.machines = newMachines(t, m, binaries.Set{Rekindle: agent})
			write(t, filepath.Join(w.assets, "cluster.yaml"), "kubernetes: {version: "+binaries.Default.Kubernetes+"}\n")
			write(t, filepath.Join(w.dir, "zones_override.tf"), "module \"vpc\" {\n  zones = 2\n}\n")
			w.apply(t, map[string]any{"ami_id": m.register(t, "first")})

			for _, step := range []struct {
				name string
				do   func()
			}{
				{"wrong values are refused", w.refuseVolumes},
				{"the master gets a volume in its zone", w.addVolume},
				{"destroy leaves the volume", w.keepVolume},
				{"another zone has another volume", w.moveVolume},
				{"a volume that has left the state stays", w.forgetVolume},
				{"a later apply deletes the volume of a lost zone", w.leaveLostZone},
				{"the volume goes after its master", w.removeVolume},
				{"a group gets the initialization rate that it asks for", w.setRate},
			} {
				labtest.Step(&w.T, step.name, func(*testing.T) { step.do() })
			}
		})
	}
}

func volumeIn(zone string) string { return fmt.Sprintf("etcd_volume = { zone = %q }\n", zone) }

func (w *walk) refuseVolumes() {
	for arguments, want := range map[string]string{
		volumeIn(firstZone) + "masters = { count = 3 }":        "The volume is for one master",
		volumeIn("eu-central-1c"):                              "The masters have no subnet in etcd_volume.zone",
		"masters = { volume_initialization_rate = 99 }":        "from 100 to 300",
		"pools = { a = { volume_initialization_rate = 301 } }": "from 100 to 300",
	} {
		w.override(w.T, arguments)
		if out, err := w.run(w.T, "plan"); err == nil || !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			w.Errorf("%s: got %v, want %q in\n%s", arguments, err, want, lastWords(out))
		}
	}
}

func (w *walk) addVolume() {
	w.override(w.T, volumeIn(firstZone)+"masters = { subnet_ids = module.vpc.private_subnet_ids }")
	w.apply(w.T, nil)
	w.must(w.T, "plan", "-detailed-exitcode")

	w.checkVolume(firstZone)
	w.comparePolicies()
	for _, subnet := range w.resources(w.T, "aws_subnet.") {
		if subnet.CreateBeforeDestroy {
			w.Errorf("the volume forces create_before_destroy on the subnet %v", subnet.Attributes["cidr_block"])
		}
	}
	if got := w.refreshOfMaster(); got != "0-100" {
		w.Errorf("the refresh keeps %q percent healthy, want 0-100", got)
	}
}

func (w *walk) keepVolume() {
	before := w.checkVolume(firstZone)
	if out, err := w.run(w.T, "destroy", "-auto-approve"); err == nil || !strings.Contains(out, "apply force_destroy = true first") {
		w.Fatalf("destroy is not refused: %v\n%s", err, lastWords(out))
	}

	w.apply(w.T, nil) // it brings the outputs back
	if after := w.checkVolume(firstZone); after != before {
		w.Errorf("the volume has the tag %s, want %s", after, before)
	}
}

func (w *walk) moveVolume() {
	old := w.checkVolume(firstZone)
	w.applyBesideMaster(volumeIn(secondZone), "0-100")
	if now := w.checkVolume(secondZone); now == old {
		w.Errorf("both volumes have the tag %s, so a master could take the old one", now)
	}
}

// forgetVolume moves the master while the old one holds its volume, which is no longer in the state.
func (w *walk) forgetVolume() {
	old := w.checkVolume(secondZone)
	held := w.holdVolume()
	command, err := doctest.Command("guides/zone-loss.md", "state rm")
	if err != nil {
		w.Fatal(err)
	}
	out, err := w.command(w.T, "bash", "-c", strings.Replace(command, "tofu", w.program, 1))
	if err != nil {
		w.Fatalf("%s: %v\n%s", command, err, lastWords(out))
	}
	_, name, _ := strings.Cut(old, "=")
	if plan := w.must(w.T, "plan"); !strings.Contains(plan, "aws_ebs_volume.etcd[0] will be created") || !strings.Contains(plan, name) {
		w.Errorf("the guide warns of a second volume with the tag %s, and the plan is\n%s", old, lastWords(plan))
	}

	write(w.T, w.impatience(), "resource \"aws_ebs_volume\" \"etcd\" {\n  timeouts {\n    delete = \"30s\"\n  }\n}\n")
	w.override(w.T, volumeIn(firstZone))
	w.apply(w.T, nil)
	w.must(w.T, "plan", "-detailed-exitcode")
	w.checkMovedFrom(old, firstZone)

	client := ec2.NewFromConfig(w.machines.config())
	_, errDetach := client.DetachVolume(w.Context(), held)
	_, errDelete := client.DeleteVolume(w.Context(), &ec2.DeleteVolumeInput{VolumeId: held.VolumeId})
	if err := errors.Join(errDetach, errDelete); err != nil {
		w.Fatal(err)
	}
}

// impatience is a file that shortens the wait for the deletion of volumes that are created while it exists.
func (w *walk) impatience() string { return filepath.Join(w.dir, "../../impatient_override.tf") }

// leaveLostZone moves the master while the old one holds its volume for longer than apply waits.
func (w *walk) leaveLostZone() {
	old := w.checkVolume(firstZone)
	held := w.holdVolume()
	if err := os.Remove(w.impatience()); err != nil {
		w.Fatal(err)
	}

	w.override(w.T, volumeIn(secondZone))
	out, err := w.run(w.T, "apply", "-auto-approve")
	if err == nil || !strings.Contains(out, "VolumeInUse") {
		w.Fatalf("got %v, want VolumeInUse in\n%s", err, lastWords(out))
	}
	w.checkMovedFrom(old, secondZone)

	if _, err := ec2.NewFromConfig(w.machines.config()).DetachVolume(w.Context(), held); err != nil {
		w.Fatal(err)
	}
	w.apply(w.T, nil)
	w.must(w.T, "plan", "-detailed-exitcode")
	w.checkVolume(secondZone)
}

// checkMovedFrom checks that the volume with the old tag still exists, and that the next master takes another one in a zone.
func (w *walk) checkMovedFrom(old, zone string) {
	userData, err := base64.StdEncoding.DecodeString(*w.machines.template(w.Context(), w.T, "demo-master").UserData)
	if err != nil {
		w.Fatal(err)
	}

	got := map[string]string{}
	for _, volume := range w.etcdVolumes() {
		tag := "rekindle:volume=" + tagsOf(types.Instance{Tags: volume.Tags})["rekindle:volume"]
		got[fmt.Sprintf("old %t, wanted %t", tag == old, strings.Contains(string(userData), tag))] = *volume.AvailabilityZone
	}
	if len(got) != 2 || got["old true, wanted false"] == "" || got["old false, wanted true"] != zone {
		w.Errorf("got the volumes %q, want the old one, and a new one in %s that the launch template names", got, zone)
	}

	zones, refresh := w.machines.group(w.T, "demo-master").AvailabilityZones, w.refreshOfMaster()
	if !slices.Equal(zones, []string{zone}) || refresh != "0-100" {
		w.Errorf("got the zones %q and the refresh %q, want %s and 0-100", zones, refresh, zone)
	}
	w.comparePolicies()
}

func (w *walk) removeVolume() {
	w.applyBesideMaster("", "100-110")
	w.must(w.T, "plan", "-detailed-exitcode")

	zones := w.machines.group(w.T, "demo-master").AvailabilityZones
	left, userData := w.etcdVolumes(), w.outputs(w.T).UserData["master"]
	if len(left) > 0 || len(zones) != 2 || strings.Contains(userData, "volumes") {
		w.Errorf("got %d volumes and the zones %q, want none and both, and no volume in\n%s", len(left), zones, userData)
	}
}

func (w *walk) setRate() {
	w.override(w.T, "masters = { volume_initialization_rate = 300 }\npools = { general = {}, fast = { volume_initialization_rate = 100 } }")
	w.apply(w.T, nil)
	for group, want := range map[string]int32{"demo-master": 300, "demo-fast": 100, "demo-general": 0} {
		disk := w.machines.template(w.Context(), w.T, group).BlockDeviceMappings[0].Ebs
		if got := aws.ToInt32(disk.VolumeInitializationRate); got != want {
			w.Errorf("the rate of %s: got %d, want %d", group, got, want)
		}
	}
}

// holdVolume attaches the volume to the master, forgets that master's last refresh, and returns the request that detaches the volume.
func (w *walk) holdVolume() *ec2.DetachVolumeInput {
	client, volume := ec2.NewFromConfig(w.machines.config()), w.etcdVolumes()[0].VolumeId
	master := w.machines.group(w.T, "demo-master").Instances[0].InstanceId
	_, errAttach := client.AttachVolume(w.Context(), &ec2.AttachVolumeInput{VolumeId: volume, InstanceId: master, Device: new("/dev/sdf")})
	_, errForget := client.DeleteTags(w.Context(), &ec2.DeleteTagsInput{
		Resources: []string{*master}, Tags: []types.Tag{{Key: new("moto:refresh")}},
	})
	if err := errors.Join(errAttach, errForget); err != nil {
		w.Fatal(err)
	}
	return &ec2.DetachVolumeInput{VolumeId: volume, InstanceId: master, Device: new("/dev/sdf")}
}

// applyBesideMaster applies arguments that give up the volume, which the master holds until its refresh has begun.
func (w *walk) applyBesideMaster(arguments, wantedRefresh string) {
	held := w.holdVolume()
	w.override(w.T, arguments)
	applied := make(chan error, 1)
	go func(t *testing.T) {
		out, err := w.run(t, "apply", "-auto-approve")
		if err != nil {
			err = fmt.Errorf("%w\n%s", err, lastWords(out))
		}
		applied <- err
	}(w.T)
	await(w.T, "the master's refresh", 5*time.Minute, func() error {
		if got := w.refreshOfMaster(); got != wantedRefresh {
			return fmt.Errorf("it keeps %q percent healthy, want %s", got, wantedRefresh)
		}
		return nil
	})

	_, err := ec2.NewFromConfig(w.machines.config()).DetachVolume(w.Context(), held)
	if err := errors.Join(err, <-applied); err != nil {
		w.Fatal(err)
	}
}

func (w *walk) refreshOfMaster() string {
	for _, i := range w.machines.instances(w.T) {
		if tags := tagsOf(i); tags["rekindle:role"] == "master" {
			return tags["moto:refresh"]
		}
	}
	return ""
}

func (w *walk) etcdVolumes() []types.Volume {
	found, err := ec2.NewFromConfig(w.machines.config()).DescribeVolumes(w.Context(), &ec2.DescribeVolumesInput{Filters: []types.Filter{
		{Name: new("tag-key"), Values: []string{"rekindle:volume"}}, {Name: new("tag:rekindle:cluster"), Values: []string{"demo"}},
	}})
	if err != nil {
		w.Fatal(err)
	}
	return found.Volumes
}

// checkVolume checks that the cluster has one volume, which the next master can find, and returns its tag.
func (w *walk) checkVolume(zone string) string {
	volumes, zones := w.etcdVolumes(), w.machines.group(w.T, "demo-master").AvailabilityZones
	if len(volumes) != 1 {
		w.Fatalf("got %d volumes, want one", len(volumes))
	}
	got, want := fmt.Sprintln(*volumes[0].AvailabilityZone, *volumes[0].Encrypted, zones), fmt.Sprintln(zone, true, []string{zone})
	if got != want {
		w.Errorf("the volume's zone and encryption, and the group's zones: got %s, want %s", got, want)
	}

	tag := "rekindle:volume=" + tagsOf(types.Instance{Tags: volumes[0].Tags})["rekindle:volume"]
	for pool, userData := range w.outputs(w.T).UserData {
		if got, want := strings.Contains(userData, `"`+tag+`"`), pool == "master"; got != want {
			w.Errorf("%s in the user-data of %s: got %t, want %t", tag, pool, got, want)
		}
	}
	return tag
}
