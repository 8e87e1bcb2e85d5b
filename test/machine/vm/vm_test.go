//go:build vm

package vm

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"rekindle/test/fake/cloud"
)

const (
	firstSeed  = 1
	cutSlot    = 0
	firstSlot  = 1
	minionSlot = 2
	firstStore = "first"
	masterRole = "rekindle-master"
	nodeRole   = "rekindle-node"

	// Emulated, a master of the real Kubernetes takes minutes. Two at a time take more than twice as long, for components give up on each other.
	bootLimit = 15 * time.Minute
	cutLimit  = 25 * time.Minute // three boots: to the frozen state, to the cut, and after it
)

// bench is the VPC with what its tests share.
type bench struct {
	*vpc
	stores int
	frozen time.Time // when the machine was that cuts begin with
}

func master(store string) cloud.InstanceSpec {
	config := patience
	if *etcdOnly {
		config = withoutControlPlane
	}
	return cloud.InstanceSpec{Role: masterRole, UserData: []byte("store: s3://" + store + "\n" + config),
		Tags: map[string]string{"rekindle:role": "master", "rekindle:cluster": "demo"}}
}

func (b *bench) frozenDisk() string  { return filepath.Join(b.dir, "frozen", "disk.qcow2") }
func (b *bench) frozenState() string { return filepath.Join(b.dir, "frozen", "state") }

// terse is how machines boot that lose their power: the kernel is handed over, cloud-init and what makes keys for SSH stay out,
// and so do messages below warnings, and modules that the agent has no use for.
const terse = "root=LABEL=root ro console=ttyS0,115200 net.ifnames=0 tsc=reliable loglevel=5 systemd.show_status=1 cloud-init=disabled " +
	"systemd.mask=ssh.service systemd.mask=e2scrub_reap.service mitigations=off " +
	"module_blacklist=kvm_amd,kvm,aesni_intel,ghash_clmulni_intel,sha512_ssse3,sha256_ssse3,sha1_ssse3,crct10dif_pclmul,crc32_pclmul"

// hurry has a machine boot tersely.
func (b *bench) hurry(n *node) error {
	files, err := filepath.Glob(filepath.Join(*madeDir, "boot", "[vi]*-amd64")) // initrd.img-6.1.0-... and vmlinuz-6.1.0-...
	if err != nil || len(files) != 2 {
		return errors.Join(fmt.Errorf("one kernel and its initrd wanted, not %v", files), err)
	}
	n.options.Initrd, n.options.Kernel, n.options.Append = files[0], files[1], terse
	return nil
}

// stale is how old the frozen machine may be. Its clock stands still, and S3 refuses who is off by 15 minutes.
const stale = 12 * time.Minute

// freeze boots a machine up to the start of the agent, and keeps it as it is then, for cuts to begin with.
func (b *bench) freeze(ctx context.Context) error {
	b.frozen = time.Now()
	n, err := b.launch(ctx, b.newCloud(0), cutSlot, "frozen", image(), master("nobody"))
	if err != nil {
		return err
	}
	defer n.off()
	if err := b.hurry(n); err != nil {
		return err
	}
	if err := n.start(""); err != nil {
		return err
	}
	if _, err := n.until(ctx, `^console: .*Starting rekindle\.service`); err != nil {
		return err
	}
	return n.machine.Save(ctx, b.frozenState())
}

// TestMachines is everything, one machine after the other: the first boot of a master with pods and a NetworkPolicy, minions by cloud-init, the
// master's reboot, and power cuts.
func TestMachines(t *testing.T) {
	if err := os.MkdirAll(*outDir, 0o755); err != nil {
		t.Fatal(err)
	}
	b := &bench{vpc: openVPC(t)}
	var first *node
	var lost data
	if !*etcdOnly {
		t.Run("first boot", func(t *testing.T) { first, lost = b.firstBoot(t) })
	}
	if t.Failed() {
		return
	}
	if first != nil {
		t.Run("cloud-init", func(t *testing.T) { b.minions(t, first) })
		t.Run("hibernation", func(t *testing.T) { b.hibernate(t, first, lost) })
		t.Run("reboot", func(t *testing.T) { b.reboot(t, first, lost) })
		first.off()
	}
	var outcomes []outcome
	for i := range min(*most, len(firstBoot), len(restore)) {
		outcomes = append(outcomes, b.row(t, "first boot", firstBoot[i], nil))
		if first != nil { // a restore needs the backup that the first boot made
			outcomes = append(outcomes, b.row(t, "restore", restore[i], &lost))
		}
	}
	outcomes = slices.DeleteFunc(outcomes, func(o outcome) bool { return o.kind == "" }) // -skip
	text := table(outcomes)
	t.Log("\n" + text)
	if err := os.WriteFile(filepath.Join(*outDir, "power-cuts.txt"), []byte(text), 0o644); err != nil {
		t.Error(err)
	}
}

// row makes one cut.
func (b *bench) row(t *testing.T, kind string, p point, lost *data) (o outcome) {
	t.Run(kind+": "+p.name, func(t *testing.T) {
		start := time.Now()
		o = b.cut(t, kind, p, lost)
		t.Logf("cut after %.1f s: %s; ready %.1f s after the next start: %s; took %.1f s, %.1f s of a processor",
			o.at.after.Seconds(), o.at.text, o.ready.Seconds(), o.saw, time.Since(start).Seconds(), o.used.Seconds())
		if o.failed != nil {
			t.Error(o.failed)
		}
	})
	return o
}

// firstBoot boots a master of a cluster that never was, and fills its etcd. The console and the timeline of this boot are kept.
func (b *bench) firstBoot(t *testing.T) (*node, data) {
	ctx, cancel := context.WithTimeout(t.Context(), bootLimit)
	defer cancel()
	b.newStore(t, firstStore)
	spec := master(firstStore)
	spec.UserData = append(spec.UserData, "volumes: {ebs: [{tag: rekindle:volume, path: /var/lib/etcd/main}]}\n"...)
	n, err := b.launch(ctx, b.newCloud(firstSeed), firstSlot, "first", image(), spec)
	if err == nil {
		err = n.addVolume()
	}
	if err != nil {
		t.Fatal(err)
	}
	n.options.EC2 = true
	if err := n.start(""); err != nil {
		t.Fatal(err)
	}
	at, err := n.ready(ctx)
	if err != nil {
		t.Fatal(errors.Join(err, keep(n, "failed-"+n.options.Name+".log")))
	}
	t.Logf("ready after %.1f s", at.Seconds())
	if err := b.keepBoot(ctx, n); err != nil {
		t.Error(err)
	}
	a, err := b.administrator(ctx, n, firstStore)
	if err == nil {
		err = errors.Join(a.runsPods(ctx, n.ID), a.keepsPolicies(ctx, n))
	}
	if err != nil {
		t.Fatal(errors.Join(err, keep(n, "failed-"+n.options.Name+".log")))
	}
	t.Logf("pods run and a NetworkPolicy is kept after %.1f s", time.Since(n.began).Seconds())
	d, err := b.fill(ctx, n, firstStore)
	if err != nil {
		t.Fatal(err)
	}
	if used, err := n.used(); err != nil || used < keysBefore*valueSize {
		t.Errorf("the volume has %d KiB: etcd's data is not on it (%v)", used>>10, err)
	}
	return n, d
}

// addVolume gives the machine an EBS volume, blank.
func (n *node) addVolume() error {
	v := n.CreateVolume(cloud.Volume{Zone: n.Zone, SizeGiB: 4, Tags: map[string]string{"rekindle:volume": "etcd-main", "rekindle:cluster": "demo"}})
	n.AttachVolume(v.ID, n.ID, "/dev/sda")
	return n.addDisk("volume.raw")
}

// addDisk gives the machine a second disk, blank: its /dev/sda.
func (n *node) addDisk(file string) error {
	n.options.Volume = filepath.Join(n.options.Dir, file)
	return errors.Join(os.WriteFile(n.options.Volume, nil, 0o644), os.Truncate(n.options.Volume, 4<<30))
}

// used is how many bytes the second disk has on it.
func (n *node) used() (int64, error) {
	var disk syscall.Stat_t
	err := syscall.Stat(n.options.Volume, &disk)
	return disk.Blocks * 512, err
}

// keepBoot writes console.log and boot.svg.
func (b *bench) keepBoot(ctx context.Context, n *node) error {
	if err := keep(n, "console.log"); err != nil {
		return err
	}
	if _, err := n.until(ctx, `^s3 did: PUT nodes/.*/boot.json 200`); err != nil {
		return err
	}
	timeline, err := b.get(ctx, firstStore, "nodes/"+n.ID+"/boot.json")
	if err != nil {
		return err
	}
	file := filepath.Join(n.options.Dir, "boot.json")
	if err := os.WriteFile(file, timeline, 0o644); err != nil {
		return err
	}
	out, err := exec.CommandContext(ctx, *binary, "timeline", "--svg", filepath.Join(*outDir, "boot.svg"), file).CombinedOutput()
	if err != nil {
		return fmt.Errorf("timeline: %w: %s", err, out)
	}
	return nil
}

// reboot shuts the master down in order and starts it again: the same cluster, the same data, and pods that run.
func (b *bench) reboot(t *testing.T, n *node, before data) {
	ctx, cancel := context.WithTimeout(t.Context(), bootLimit)
	defer cancel()
	if err := n.machine.PowerOff(ctx); err != nil {
		t.Fatal(err)
	}
	if err := n.sober(); err != nil {
		t.Error(err)
	}
	if err := n.start(""); err != nil {
		t.Fatal(err)
	}
	at, err := n.ready(ctx)
	if err != nil {
		t.Fatal(errors.Join(err, keep(n, "failed-"+n.options.Name+".log")))
	}
	after, err := b.look(ctx, n, firstStore)
	if err != nil {
		t.Fatal(err)
	}
	if after.cluster != before.cluster || after.UID != before.UID || after.Generation != before.Generation || after.Digest != before.Digest {
		t.Errorf("generation %d of %s with %d keys, was %d of %s with %d", after.Generation, after.UID, after.Keys, before.Generation, before.UID, before.Keys)
	}
	a, err := b.administrator(ctx, n, firstStore)
	if err == nil { // The kubelet has ended all pods for good. Only those of a controller have successors.
		err = a.runsPods(ctx, n.ID)
	}
	if err != nil {
		t.Error(err)
	}
	t.Logf("ready again after %.1f s, %d keys, and pods run after %.1f s", at.Seconds(), after.Keys, time.Since(n.began).Seconds())
}

// variant is a way to hand the configuration to a node.
type variant struct {
	name, userData string
	says           []string // on the console
	ownDisk        bool     // the instance has a disk of its own, which its configuration uses
}

var variants = []variant{
	{"shell script", "#!/bin/sh\nset -e\nrekindle up --config - <<EOF\nstore: s3://" + firstStore + "\nnode:\n  labels: {from: script}\nEOF\necho the script is through\n",
		[]string{`the script is through`}, false},
	{"MIME", `Content-Type: multipart/mixed; boundary="=="
MIME-Version: 1.0

--==
Content-Type: text/cloud-config; charset="utf-8"

#cloud-config
write_files:
- {path: /etc/from-cloud-config, content: "written by cloud-init"}

--==
Content-Type: text/x-shellscript; charset="utf-8"

#!/bin/sh
echo "the script says: $(cat /etc/from-cloud-config)"

--==
Content-Type: application/vnd.rekindle+yaml

store: s3://` + firstStore + `

--==--
`, []string{`the script says: written by cloud-init`}, false},
	{"YAML", "store: s3://" + firstStore + "\nvolumes: {instanceStore: [/var/lib/containerd, /var/lib/kubelet]}\n",
		[]string{`Unhandled non-multipart \(text/x-not-multipart\) userdata`}, true},
}

// minions boots a minion for each way, in which cloud-init runs with its EC2 data source.
func (b *bench) minions(t *testing.T, first *node) {
	a, err := b.administrator(t.Context(), first, firstStore)
	if err != nil {
		t.Fatal(err)
	}
	for i, how := range variants {
		t.Run(how.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), bootLimit)
			defer cancel()
			n, err := b.launch(ctx, first.Cloud, minionSlot, fmt.Sprintf("minion-%d", i), image(), cloud.InstanceSpec{
				Role: nodeRole, UserData: []byte(how.userData), Tags: map[string]string{"rekindle:role": "minion", "rekindle:cluster": "demo"}})
			if err != nil {
				t.Fatal(err)
			}
			defer n.off()
			n.options.EC2 = true
			if how.ownDisk {
				n.SetMetadata(n.ID, "meta-data/block-device-mapping/ephemeral0", "sda")
				err = n.addDisk("instance-store.raw")
			}
			if err = errors.Join(err, n.start("")); err != nil {
				t.Fatal(err)
			}
			at, err := n.ready(ctx)
			if err != nil {
				t.Fatal(errors.Join(err, keep(n, "failed-"+n.options.Name+".log")))
			}
			if how.ownDisk {
				n.hasContainers(t)
			}
			for _, pattern := range append(how.says, `cloud-init.*Datasource DataSourceEc2`) {
				if _, err := n.until(ctx, `^console: .*`+pattern); err != nil {
					t.Error(err)
				}
			}
			if err := n.sober(); err != nil {
				t.Error(err)
			}
			t.Logf("ready after %.1f s", at.Seconds())
			if how.ownDisk {
				n.stopped(t)
			}
			n.off()
			first.Terminate(n.ID)
			ctx, cancel = context.WithTimeout(t.Context(), bootLimit)
			defer cancel()
			if err := await(ctx, "its Node goes", func(ctx context.Context) error { return a.gone(ctx, n.ID) }); err != nil {
				t.Error(err) // a master that is restored would wait for its pods
			}
		})
	}
}

// hasContainers wants the containers on the instance's own disk.
func (n *node) hasContainers(t *testing.T) {
	if used, err := n.used(); err != nil || used < 100<<20 { // the image's container images take more
		t.Errorf("containers are not on the instance's own disk: it has %d MiB (%v)", used>>20, err)
	}
}

// stopped stops the instance and starts it again, on another host: its own disk is blank then.
func (n *node) stopped(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), bootLimit)
	defer cancel()
	err := n.machine.PowerOff(ctx)
	if err = errors.Join(err, n.addDisk("instance-store.raw"), n.start("")); err != nil {
		t.Fatal(err)
	}
	at, err := n.ready(ctx)
	if err != nil {
		t.Fatal(errors.Join(err, keep(n, "failed-"+n.options.Name+".log")))
	}
	n.hasContainers(t)
	t.Logf("ready after %.1f s, once it was stopped and started", at.Seconds())
}
