//go:build kubernetes

package minion

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"rekindle/test/fake/cloud"
	"rekindle/test/fake/vpc"
	lab "rekindle/test/lab/region"
	"rekindle/test/machine/region"
	"rekindle/test/machine/vm/qemu"
)

// userData takes the store and a key. The first part is like the Terraform module's. With the second, cloud-init lets the test in.
const userData = `MIME-Version: 1.0
Content-Type: multipart/mixed; boundary="LAYER"

--LAYER
Content-Type: application/vnd.rekindle+yaml

store: %s
--LAYER
Content-Type: text/cloud-config

disable_root: false
ssh_authorized_keys: [%q]
--LAYER--
`

// launch makes the minion's instance, and serves its metadata, DHCP and DNS until ctx ends.
func (w *world) launch(ctx context.Context) {
	key, err := os.ReadFile(filepath.Join(options.Dir, "id.pub"))
	w.check(err)
	w.instance, err = w.cluster.Cloud.Launch(cloud.InstanceSpec{
		Type: minionKind().instanceType, Role: lab.NodeProfile, Metadata: cloud.MetadataOptions{Tags: true},
		UserData: fmt.Appendf(nil, userData, region.Store, strings.TrimSpace(string(key))),
		Tags:     map[string]string{"rekindle:role": "minion", "rekindle:cluster": options.Name, region.WithoutMachine: "true"},
	})
	w.check(err)

	imds, err := w.cluster.Net.AttachCard(w.instance.PrivateIP)
	w.check(err)
	_, err = w.cluster.Cloud.ServeIMDS(ctx, w.instance.ID, imds.String())
	w.check(err)
	w.serveNames(ctx)

	w.disk, err = newDisk(ctx, w.cluster.Authority())
	w.check(err)
}

// serveNames runs the VPC's DHCP and DNS servers. They know only the region's names.
func (w *world) serveNames(ctx context.Context) {
	gateway := w.cluster.Net.Gateway()
	args := []string{
		"--keep-in-foreground", "--conf-file=/dev/null", "--user=root", "--pid-file=", "--no-resolv", "--no-hosts", "--no-ping", "--address=/#/",
		"--interface=" + vpc.Interface, "--bind-interfaces", "--dhcp-authoritative", "--leasefile-ro", "--dhcp-option=option:mtu,9001",
		fmt.Sprintf("--dhcp-range=%s,static,255.255.0.0", netip.PrefixFrom(gateway, 16).Masked().Addr()),
		fmt.Sprint("--dhcp-option=option:router,", gateway), fmt.Sprint("--dhcp-option=option:dns-server,", gateway),
		fmt.Sprintf("--dhcp-host=%s,%s,infinite", w.instance.MAC, w.instance.PrivateIP),
	}
	for name, address := range w.cluster.Names() {
		args = append(args, fmt.Sprintf("--host-record=%s,%s", name, address))
	}

	server := exec.CommandContext(ctx, "dnsmasq", args...)
	server.Stderr = os.Stderr
	w.check(server.Start())
	w.Cleanup(func() { _ = server.Wait() }) // ctx has killed it
}

// boot turns the minion on, and waits for its agent and its Node.
func (w *world) boot() {
	var err error
	w.machine, err = qemu.Start(qemu.Options{
		Name: "minion", Dir: given.Out, Disk: w.disk, Tap: vpc.Card, MAC: w.instance.MAC, Memory: 4096, CPUs: 2, EC2: true, Arm64: *onArm64,
	})
	w.check(err)

	w.await("the agent", 15*time.Minute, func() error {
		_, err := w.ssh(w.Context(), "systemctl is-active rekindle-ready.target && rekindle status")
		return err
	})
	w.await("two Nodes", 5*time.Minute, func() error { return w.cluster.NodesReady(w.Context(), 2) })
}

// ssh runs a command on the minion. Commands share a connection, because a login is slow under emulation.
func (w *world) ssh(ctx context.Context, command string) (string, error) {
	out, err := exec.CommandContext(ctx, "ssh", "-F", "none", "-i", filepath.Join(options.Dir, "id"), "-oBatchMode=yes", "-oLogLevel=error",
		"-oStrictHostKeyChecking=no", "-oUserKnownHostsFile=/dev/null", "-oConnectTimeout=30", "-oServerAliveInterval=15",
		"-oControlMaster=auto", "-oControlPersist=600", "-oControlPath="+filepath.Join(options.Dir, "ssh"),
		"root@"+w.instance.PrivateIP.String(), command).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", command, err, out)
	}
	return string(out), err
}
