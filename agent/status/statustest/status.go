// Package statustest has the fixtures and helpers that the tests of status, display, metrics and timeline share. The fixtures are as of two
// hours after BootStart.
package statustest

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

// BootStart is when the node of the fixtures booted.
var BootStart = time.Date(2026, 3, 14, 9, 26, 53, 589_000_000, time.UTC)

// Day is a day in seconds.
const Day = 86_400

// At returns the time s seconds after BootStart.
func At(s float64) time.Time { return BootStart.Add(time.Duration(s * float64(time.Second))) }

// MasterID identifies the node of the fixtures.
var MasterID = status.Identity{
	Cluster: "prod", Role: "master", Instance: "i-0abc12de34f567890", Node: "i-0abc12de34f567890",
	Zone: "cn-north-1a", Region: "cn-north-1", Partition: "aws-cn",
}

// Full returns a Status with every JSON key set.
func Full() *status.Status {
	return &status.Status{
		Version: status.Version, State: status.StateDegraded, Reason: reasons.UnitFailed,
		Message: "unit node-exporter.service: exit code 203", Hint: "read `journalctl -u node-exporter.service`",
		Since: At(3600), Identity: MasterID,
		Agent: status.Agent{Version: "v0.1.0", PID: 812, StartTicks: 4242, Started: BootStart, Heartbeat: At(7200)},
		Boot: status.Boot{Started: BootStart, Ready: At(4.207), Seconds: 4.207, Sources: []status.Source{
			{Layer: "defaults", From: "rekindle v0.1.0"}, {Layer: "ami", From: "/etc/rekindle/10-site.yaml"},
			{Layer: "store", From: "s3://prod-store/k8s/cluster.yaml"}, {Layer: "user-data", From: "IMDS"}, {Layer: "tags", From: "rekindle:role=master"},
		}},
		Waits: []status.Pending{
			{Name: "etcd main: member healthy", For: "3 of 3 voters", Last: "2 of 3 voters: 10.0.2.7 does not answer",
				Since: At(7170), Deadline: At(7470)},
			{Name: "network", For: "a default route", Since: At(7199)},
			{Name: "spot", For: "the node to drain", Since: At(7000), Deadline: At(7100)},
		},
		Assets: status.Assets{Source: "s3://prod-store/k8s", Mirrors: []string{"https://mirror.example.cn/k8s"}, Manifest: "ab12cd34",
			Modified: BootStart, Signed: true, Verified: true, Stale: true, Objects: 12, Bytes: 1 << 30, Fetched: 412 << 20},
		Apply: status.Apply{At: At(7000), Seconds: 1.2, Changes: 11, Plan: "9f86d081", Changed: []string{
			"/etc/hosts", "/etc/rekindle/env", "/a", "/b", "/c", "/d", "/e", "/f", "/g", "kubelet.service", "x.service"}},
		Authorities: []status.Authority{
			{Name: "kubernetes", Fingerprint: strings.Repeat("0a1b2c3d", 8), NotAfter: At(3650 * Day), Rotating: true},
			{Name: "service-account", Fingerprint: strings.Repeat("4e5f6071", 8)},
		},
		Certificates: []status.Certificate{
			{Path: "/etc/kubernetes/pki/apiserver.crt", CommonName: "kube-apiserver", Authority: "kubernetes", NotAfter: At(19.5 * Day),
				RenewAfter: At(9.5 * Day), By: status.BySelf},
			{Path: "/etc/kubernetes/pki/etcd/peer.crt", CommonName: "i-0abc12de34f567890", Authority: "etcd", NotAfter: At(21 * Day),
				RenewAfter: At(3600), By: status.BySelf},
			{Path: "/var/lib/kubelet/pki/kubelet.crt", CommonName: "system:node:i-0abc12de34f567890", Authority: "kubernetes", NotAfter: At(30 * Day),
				RenewAfter: At(20 * Day), By: status.ByJoin},
		},
		Join: &status.JoinServer{Listen: "[::]:3988", Granted: 2000, Refused: map[string]int{"Replayed": 2, "WrongRole": 1},
			Last: status.Refusal{Reason: "Replayed", Instance: "i-0fedcba9876543210", At: At(7188)}},
		Node: &status.Node{Since: At(7100), Reason: reasons.NodeNetworkNotReady, Message: "cni plugin not initialized", Hint: reasons.NodeNetworkNotReady.Hint(), Unschedulable: true,
			Taints:     []string{"node.kubernetes.io/not-ready:NoSchedule"},
			Conditions: []status.Condition{{Type: "Ready", Status: "False", Reason: "KubeletNotReady", Message: "cni plugin not initialized", Since: At(7100)}}},
		Etcd:       []status.Etcd{FullEtcd()},
		Discovery:  FullDiscovery(),
		StoreCheck: &status.StoreCheck{At: At(3600), Objects: 41, Faults: 1, Unknown: "s3://prod-store/k8s: 503 SlowDown"},
		Rollout: &status.Rollout{Publication: "ab12cd34ef56", Serial: 7, Newest: "f35c734e67cb", Phase: "trying", Waits: "kube-apiserver is not ready",
			Roles: []status.RolloutRole{{Role: "master", State: "trying", Since: At(7100), Waiting: 3}}},
		Health: []status.Check{{Name: "disk", State: status.CheckOK, Since: At(0)}, {Name: "kubelet", State: status.CheckFailed, Message: "no answer", Since: At(0)},
			{Name: "clock", State: status.CheckUnknown, Message: "the store does not answer", Since: At(0)}},
		Addons: []status.Addon{{File: "/etc/rekindle/addons/coredns/service.yaml", Objects: 1, State: status.AddonApplied},
			{File: "addons/old.yaml", State: status.AddonHeld, Note: "not applied"},
			{File: "addons/web.yaml", Objects: 3, Failed: 1, State: status.AddonFailed, Error: "addons/web.yaml:12: Deployment web/shop: spec.replicas: Invalid value: -1"}},
		Warnings: []status.Warning{
			{Reason: reasons.InstanceTypeUnknown, Message: "x9.huge", Hint: reasons.InstanceTypeUnknown.Hint(), Since: At(1)},
			{Reason: reasons.DriftRepaired, Message: "/etc/hosts", Since: At(2)},
		},
		Units: []status.Unit{
			{Name: "containerd.service", State: "active", Since: At(3.4)}, {Name: "kubelet.service", State: "active", Since: At(4.2)},
			{Name: "node-exporter.service", State: "failed", Since: At(3600), Message: "exit code 203"},
			{Name: "etcd-events.service", State: "activating"},
		},
	}
}

// ClosedRecorder returns a Recorder that no longer writes its file.
func ClosedRecorder(t *testing.T) *status.Recorder {
	t.Helper()
	b := status.NewRecorder(filepath.Join(t.TempDir(), "s.json"), "v1", nil)
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	return b
}

// SetEtcd records e as the status of its cluster, as the agent's etcd loops would.
func SetEtcd(r *status.Recorder, e status.Etcd) {
	r.Etcd(e.Cluster, func(was *status.Etcd) {
		e.Led = was.Led
		*was = e
	})
}
