package plan

import (
	"strings"
	"testing"

	"rekindle/agent/config"
)

func TestRepeatedSysctlsNeverOverrideTheOperatorsFile(t *testing.T) {
	const watches = "fs.inotify.max_user_watches"
	for _, c := range []struct {
		file       config.File
		isRepeated bool
	}{
		{file: config.File{Path: "/etc/sysctl.d/99-own.conf", Content: "vm.swappiness = 1\n"}, isRepeated: true},
		{file: config.File{Path: "/etc/sysctl.d/10-own.conf", From: "s3:secrets/own"}, isRepeated: true},
		{file: config.File{Path: "/etc/sysctl.d/99-own.conf", Content: watches + " = 9999999\n"}},
		{file: config.File{Path: "/etc/sysctl.d/99-own.conf", From: "s3:secrets/own"}},
		{file: config.File{Path: "/etc/sysctl.conf", Content: watches + " = 9999999\n"}},
	} {
		_, files := masterWith(t, func(settings *config.Config) { settings.Files = []config.File{c.file} })

		if got := strings.Contains(files[lastSysctls], watches); got != c.isRepeated {
			t.Errorf("%+v: got %t, want %t", c.file, got, c.isRepeated)
		}
	}
}

func TestKubeProxyLeavesPlannedSysctlsAlone(t *testing.T) {
	for key, flag := range map[string]string{
		"net.netfilter.nf_conntrack_max":                     "--conntrack-max-per-core=0",
		"net.netfilter.nf_conntrack_tcp_timeout_established": "--conntrack-tcp-timeout-established=0s",
		"net.netfilter.nf_conntrack_tcp_timeout_close_wait":  "--conntrack-tcp-timeout-close-wait=0s",
	} {
		_, files := masterWith(t, func(c *config.Config) { c.Sysctls = map[string]string{key: "1048576"} })

		if pod := files[manifestsDir+"/kube-proxy.yaml"]; !strings.Contains(pod, flag) || strings.Count(pod, "--conntrack") != 1 {
			t.Errorf("%s: got %s, want only %s", key, pod, flag)
		}
	}
}
