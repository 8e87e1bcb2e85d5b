package sysctl

import (
	"context"
	"errors"
	"slices"
	"testing"

	"rekindle/agent/apply"
	"rekindle/agent/host"
	"rekindle/agent/node"
	"rekindle/agent/plan"
)

// systemd records what systemd-sysctl would read.
type systemd struct {
	apply.Units
	machine *host.Host
	read    []string
}

func (s *systemd) Do(_ context.Context, verb, name string) error {
	data, err := s.machine.Read(restorePath)
	s.read = append(s.read, verb+" "+name+": "+string(data))
	return err
}

func TestRestoresWhatAPlanChanged(t *testing.T) {
	machine := host.New(t.TempDir())
	for name, value := range map[string]string{
		"net/ipv4/ip_local_port_range": "32768\t60999\n", "net/ipv4/ip_forward": "1\n", "net/ipv4/conf/eth0.1/rp_filter": "2\n",
	} {
		if err := node.WriteDurably(t.Context(), machine, "/proc/sys/"+name, []byte(value), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want := &plan.Plan{Files: []plan.File{
		{Path: "/etc/motd", Content: "net.ipv4.ip_forward = 0\n"},
		{Path: dir + "/90-rekindle.conf", Content: "# a = b\nnet.ipv4.ip_forward=1\n-net.ipv4.ip_local_port_range = 1 2\n" +
			"net.ipv4.conf.eth0/1.rp_filter = 1\nno.such.key = 1\n"},
	}}
	if err := Remember(t.Context(), machine, want); err != nil {
		t.Fatal(err)
	}

	units := &systemd{machine: machine}
	later := &plan.Plan{Files: []plan.File{{Path: dir + "/90-rekindle.conf", Content: "net.ipv4.ip_local_port_range = 3 4\n"}}}
	err := errors.Join(
		Restore(t.Context(), machine, units, &plan.Plan{}), // the kernel is unchanged so far
		node.WriteDurably(t.Context(), machine, "/proc/sys/net/ipv4/ip_local_port_range", []byte("1\t2\n"), 0o644),
		Remember(t.Context(), machine, later),
		Restore(t.Context(), machine, units, want),
		Restore(t.Context(), machine, units, &plan.Plan{}))
	if err != nil {
		t.Fatal(err)
	}

	read := []string{
		"restart systemd-sysctl.service: -net.ipv4.conf.eth0/1.rp_filter = 1\n-net.ipv4.ip_local_port_range = 1 2\n",
		"restart systemd-sysctl.service: -net.ipv4.conf.eth0/1.rp_filter = 2\n-net.ipv4.ip_local_port_range = 32768 60999\n",
	}
	if !slices.Equal(units.read, read) {
		t.Errorf("two steps back give %q, want %q", units.read, read)
	}
	if _, err := machine.Read(restorePath); err == nil {
		t.Error("the file stays, and would override later publications")
	}
}

func TestAnInterruptedRestoreOverridesNoLaterPlan(t *testing.T) {
	machine := host.New(t.TempDir())
	err := errors.Join(
		node.WriteDurably(t.Context(), machine, restorePath, []byte("-vm.swappiness = 60\n"), 0o644),
		Remember(t.Context(), machine, &plan.Plan{}))
	if err != nil {
		t.Fatal(err)
	}
	if data, err := machine.Read(restorePath); err == nil {
		t.Errorf("got %q, want no file", data)
	}
}
