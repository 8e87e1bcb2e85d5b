package volumes

import (
	"errors"
	"log/slog"
	"testing"

	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/node"
	"rekindle/agent/status"
)

func TestCloudInitMount(t *testing.T) {
	const (
		root    = "LABEL=root / ext4 defaults 0 1\n\n"
		options = "\tauto\tdefaults,nofail,x-systemd.requires=cloud-init.service,_netdev,comment=cloudconfig\t0\t2"
	)
	for name, c := range map[string]struct {
		line, mountedAt string
		dropped         bool
	}{
		"upstream":                 {"/dev/xvdb\t/mnt" + options + "\n", instanceStoreDir, true},
		"no final newline":         {"/dev/xvdb\t/mnt" + options, instanceStoreDir, true},
		"Amazon Linux, by symlink": {"/dev/sdb\t/media/ephemeral0" + options + "\n", instanceStoreDir, true},
		"another disk":             {"/dev/xvdc\t/mnt" + options + "\n", instanceStoreDir, false},
		"a chosen mount point":     {"/dev/xvdb\t/scratch" + options + "\n", instanceStoreDir, false},
		"written by hand":          {"/dev/xvdb /mnt auto defaults 0 2\n", instanceStoreDir, false},
		"a comment":                {"#/dev/xvdb\t/mnt" + options + "\n", instanceStoreDir, false},
		"not the agent's disk":     {"/dev/xvdb\t/mnt" + options + "\n", "/mnt", false},
	} {
		t.Run(name, func(t *testing.T) {
			logger := slog.New(slog.DiscardHandler)
			k := New(node.New(t.TempDir(), "v1", &region{jobs: []string{"start kubelet.service"}}, logger, false))
			k.Recorder = status.NewRecorder(t.TempDir()+"/status.json", "v1", logger)
			defer k.Recorder.Close()
			k.disks = func() ([]facts.Disk, error) {
				return []facts.Disk{{Name: "xvdb", Path: "/dev/xvdb", Mounts: []string{c.mountedAt}}}, nil
			}
			err := errors.Join(node.WriteDurably(t.Context(), k.Host, fstab, []byte(root+c.line), 0o644),
				node.WriteDurably(t.Context(), k.Host, "/dev/xvdb", nil, 0o600), k.Host.Link("xvdb", "/dev/sdb"))
			if err != nil {
				t.Fatal(err)
			}
			want := root + c.line
			if c.dropped {
				want = root + "# rekindle uses this disk (volumes.instanceStore): " + c.line
			}
			n := &node.Node{Inputs: &node.Inputs{Config: config.Config{Volumes: config.Volumes{InstanceStore: []string{"/var/lib/containerd"}}}}}
			for range 2 {
				if err := k.Mount(t.Context(), SettingsOf(n)); err != nil {
					t.Fatal(err)
				}
				if got, err := k.Host.Read(fstab); err != nil || string(got) != want {
					t.Fatalf("fstab is %q (%v), want %q", got, err, want)
				}
			}
		})
	}
}
