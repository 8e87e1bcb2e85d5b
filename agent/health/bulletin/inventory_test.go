package bulletin

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/controlplane/nodecontroller"
)

func TestInventoryCountsByPool(t *testing.T) {
	nodes := &Nodes{All: map[string]*corev1.Node{}, Instances: map[string]nodecontroller.Identity{}}
	add := func(role, pool, ami, kernel string) {
		name := fmt.Sprint("i-", len(nodes.All))
		info := corev1.NodeSystemInfo{OSImage: "Debian", KernelVersion: kernel, KubeletVersion: "v1.37.3", ContainerRuntimeVersion: "containerd://2.4.4"}
		nodes.All[name] = &corev1.Node{Status: corev1.NodeStatus{NodeInfo: info}}
		nodes.Instances[name] = nodecontroller.Identity{Role: role, Pool: pool, AMI: ami}
	}
	add("minion", "gpu", "ami-1", "6.1")
	add("minion", "gpu", "ami-2", "6.12")
	add("minion", "gpu", "ami-2", "6.12")
	add("master", "", "ami-1", "6.1")

	row := func(pool string, count int, ami, kernel string) Software {
		return Software{Pool: pool, Count: count, AMI: ami, System: "Debian", Kernel: kernel, Kubelet: "v1.37.3", Containerd: "2.4.4"}
	}
	want := []Software{row("gpu", 2, "ami-2", "6.12"), row("gpu", 1, "ami-1", "6.1"), row("master", 1, "ami-1", "6.1")}
	if diff := cmp.Diff(want, Count(nil, nodes).Inventory); diff != "" {
		t.Errorf("the inventory differs (-want +got):\n%s", diff)
	}

	for i := range 2 * maxSoftware {
		add("minion", "liars", "ami-1", fmt.Sprint(i))
	}
	if got := len(Count(nil, nodes).Inventory); got > maxSoftware+1 {
		t.Errorf("got %d rows, want at most %d", got, maxSoftware+1)
	}
}
