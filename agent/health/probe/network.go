package probe

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"rekindle/agent/health/newpod"
	"rekindle/agent/kubelet"
	"rekindle/agent/node"
	"rekindle/agent/plan"
)

// forwarding checks that the kernel forwards the packets of pods, in at least one IP family.
func (r *Round) forwarding(context.Context) []Failure {
	v4, err := r.Host.Read("/proc/sys/net/ipv4/ip_forward")
	v6, _ := r.Host.Read("/proc/sys/net/ipv6/conf/all/forwarding")
	ipv4 := r.Want.Network != nil && slices.ContainsFunc(r.Want.Network.Pods, func(p netip.Prefix) bool { return p.Addr().Is4() })
	ipv4IsOff := err == nil && string(v4) == "0\n"
	ipv6Suffices := !ipv4 && string(v6) == "1\n"
	if !node.HasKubelet(r.Want) || !ipv4IsOff || ipv6Suffices {
		return nil
	}
	return []Failure{{Component: "forwarding", Why: "net.ipv4.ip_forward is 0, so pods have no network"}}
}

// ServiceAddress returns the address of the Service `kubernetes` in a cluster with these networks for Services.
func ServiceAddress(networks []string) netip.AddrPort {
	if len(networks) == 0 {
		return netip.AddrPort{}
	}
	first, _ := netip.ParsePrefix(networks[0]) // the configuration is valid
	return netip.AddrPortFrom(first.Masked().Addr().Next(), 443)
}

// service checks that the Service leads to an API server: from the node if it has kube-proxy, and from the latest new pod.
func (r *Round) service(ctx context.Context) []Failure {
	proxied := slices.ContainsFunc(r.Want.Files, func(f plan.File) bool { return f.Path == kubelet.ManifestDir+"/kube-proxy.yaml" })
	if proxied && r.Service.IsValid() && isReal(r.Machine) {
		if err := newpod.Connect(ctx, r.Service); err != nil {
			why := fmt.Sprintf("the Service `kubernetes` does not answer: %v; read kube-proxy's log in /var/log/pods", err)
			return []Failure{{Component: ComponentService, Why: why, Shared: true}}
		}
	}

	if !startsNetworkPods(r.Machine) {
		return nil
	}
	return fromNewPod(ComponentService, r.newPods().Service, "")
}
