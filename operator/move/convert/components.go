package convert

// component is one of Kubernetes' programs.
type component struct {
	name    string
	section place
	// managed are the flags that the agent sets, with the values that the old tools give them.
	managed usual
}

const (
	authority = "/etc/kubernetes/pki/ca.crt /srv/kubernetes/ca.crt"
	keyFiles  = "/etc/kubernetes/pki/apiserver* /etc/kubernetes/pki/front-proxy-* /etc/kubernetes/pki/sa.??? /etc/kubernetes/pki/ca.??? " +
		"/etc/kubernetes/pki/etcd/ca.crt"
	kubeconfigs = "/etc/kubernetes/*.conf /var/lib/kube*/kubeconfig"
	anyAddress  = "0.0.0.0 ::"
	resolvers   = "/etc/resolv.conf /run/systemd/resolve/resolv.conf"
	flexVolumes = "/usr/libexec/kubernetes/kubelet-plugins/volume/exec /usr/libexec/kubernetes/kubelet-plugins/volume/exec/"
	runtimes    = "unix:///run/containerd/containerd.sock unix:///var/run/containerd/containerd.sock /run/containerd/containerd.sock"
	// ownToNode stands for a value that describes only the old node.
	ownToNode = "* *:///*/*"
)

var (
	apiServer = component{name: "kube-apiserver", section: at("kubernetes.apiServer"), managed: usual{
		"address": "127.0.0.1", "advertise-address": ownToNode, "allow-privileged": "true", "apiserver-count": "*",
		"bind-address": anyAddress, "client-ca-file": authority, "cloud-config": "", "cloud-provider": "external",
		"enable-aggregator-routing": "true", "enable-bootstrap-token-auth": "false", "encryption-provider-config-automatic-reload": "true",
		"etcd-*file": keyFiles, "etcd-quorum-read": "true", "etcd-servers": "https://127.0.0.1:4001 https://127.0.0.1:2379",
		"insecure-*": "0 127.0.0.1", "kubelet-certificate-authority": "", "kubelet-client-*": keyFiles,
		"kubelet-preferred-address-types": "InternalIP InternalIP,Hostname,ExternalIP InternalIP,ExternalIP,Hostname",
		"proxy-client-*":                  keyFiles, "requestheader-*": keyFiles + " aggregator front-proxy-client X-Remote-Extra- X-Remote-Group X-Remote-User",
		"service-account-*key-file": keyFiles, "storage-backend": "etcd3", "tls-cert-file": keyFiles, "tls-private-key-file": keyFiles,
	}}
	controllerManager = component{name: "kube-controller-manager", section: at("kubernetes.controllerManager"), managed: usual{
		"*kubeconfig": kubeconfigs, "client-ca-file": authority, "cloud-config": "", "cloud-provider": "external",
		"cluster-signing-*-file": keyFiles, "configure-cloud-routes": "false", "leader-elect": "true", "master": "",
		"requestheader-*": keyFiles, "root-ca-file": authority, "service-account-private-key-file": keyFiles, "tls-*-file": "",
		"use-service-account-credentials": "true",
	}}
	scheduler = component{name: "kube-scheduler", section: at("kubernetes.scheduler"), managed: usual{
		"*kubeconfig": kubeconfigs, "leader-elect": "true", "master": "", "tls-*-file": "",
	}}
	proxy = component{name: "kube-proxy", section: at("kubernetes.proxy"), managed: usual{
		"bind-address": anyAddress, "cluster-cidr": "", "hostname-override": "@aws", "kubeconfig": kubeconfigs, "master": "",
	}}
)

// kubelet returns the kubelet of the nodes in a section.
func kubelet(section place) component {
	return component{name: "kubelet", section: section.at("kubelet"), managed: usual{
		"*kubeconfig": kubeconfigs, "*-cgroups": "", "anonymous-auth": "false", "authentication-token-webhook": "true",
		"authorization-mode": "Webhook", "cgroup-driver": "systemd", "cgroup-root": "/", "client-ca-file": authority, "cloud-config": "",
		"cloud-provider": "external", "config": "/var/lib/kubelet/config.yaml", "container-runtime*": runtimes + " remote",
		"hostname-override": ownToNode, "image-credential-provider-*": "", "node-ip": ownToNode,
		"pod-infra-container-image": "registry.k8s.io/pause:*", "pod-manifest-path": "/etc/kubernetes/manifests", "provider-id": ownToNode,
		"register-schedulable": "true", "resolv-conf": resolvers, "rotate-*": "true", "tls-*-file": "", "volume-plugin-dir": flexVolumes,
	}}
}
