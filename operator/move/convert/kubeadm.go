package convert

import (
	"net"
	"slices"
	"strconv"
	"strings"
)

// firstEtcd37 is the first minor version of Kubernetes for which kubeadm installs etcd 3.7.
const firstEtcd37 = 37

// kubeadm converts v1beta3 and v1beta4 (cmd/kubeadm/app/apis/kubeadm in Kubernetes).
func (c *converter) kubeadm(documents []*field) error {
	cluster, err := only(documents, "ClusterConfiguration", "add the output of `kubectl -n kube-system get configmap kubeadm-config kubelet-config -o yaml`")
	if err != nil {
		return err
	}
	c.kubeadmCluster(cluster)
	c.kubeadmEndpoint(cluster.get("controlPlaneEndpoint"), documentsOf(documents, "InitConfiguration"))

	for _, d := range documents {
		c.skipAll(d, "it names the format", "apiVersion", "kind")
		switch d.get("kind").String() {
		case "InitConfiguration":
			c.kubeadmNode(d, masters)
		case "JoinConfiguration":
			c.kubeadmNode(d, minions)
		case "KubeletConfiguration":
			c.managedKubelet(allNodes, d)
			for _, f := range d.entries() {
				c.kubeletField(allNodes, f, f.key, f.value())
			}
		case "KubeProxyConfiguration":
			c.skipRest(d, "kubeadm's DaemonSet of kube-proxy stays, with this configuration")
		}
	}

	pool, _ := c.terraform.pool("workers")
	pool.Min = new(1)
	c.masterCount(3)
	c.todo("Terraform", "kubeadm does not know the instances: set the number, the volume_size and the public_ip of masters and of the pool workers")
	c.todo("after the move", "remove kubernetes.apiServer.extraArgs.kubelet-certificate-authority, which lets masters reach the old kubelets")
	c.infrastructure(true)
	return nil
}

func (c *converter) kubeadmCluster(d *field) {
	if d.get("clusterName").String() == "kubernetes" {
		c.skip(d.get("clusterName"), "it is kubeadm's default")
	}
	c.name(d.get("clusterName"))
	minor := c.kubernetesVersion(d.get("kubernetesVersion"), "kubeadm")

	c.imply(at("kubernetes.proxy.disabled"), true)                                // its DaemonSet reaches the new nodes too
	c.imply(apiServer.section.at("extraArgs.kubelet-certificate-authority"), nil) // the old kubelets sign their own certificates
	c.kubeadmNetworks(d)
	c.setText(d.get("imageRepository"), at("kubernetes.imageRepository"))
	c.setText(d.get("encryptionAlgorithm"), at("pki.keyAlgorithm"))
	c.addTexts(d.get("apiServer.certSANs"), at("pki.names"))

	for _, part := range []struct {
		key string
		of  component
	}{{"apiServer", apiServer}, {"controllerManager", controllerManager}, {"scheduler", scheduler}} {
		f := d.get(part.key)
		c.extraArgs(f.get("extraArgs"), c.flagsOf(part.of))
		c.person(f.get("extraVolumes"), "bring the files with `files`, and list them in "+part.of.section.String()+".mounts; skip the one for Secrets' keys")
		c.person(f.get("extraEnvs"), "add them to the pod with `patches`, or set "+part.of.section.String()+".useProxy for a proxy")
		c.skip(f.get("timeoutForControlPlane"), "the agent has its own timeouts")
		c.usable(f)
	}

	c.kubeadmEtcd(d.get("etcd"), minor)
	c.skipAll(d, "the agent issues and renews certificates", "certificatesDir", "certificateValidityPeriod", "caCertificateValidityPeriod")
	c.skipAll(d, "what kubeadm has installed stays as it is", "dns", "proxy")
	c.usable(d.get("featureGates"))
	c.person(d.get("featureGates"), "kubeadm's own gates have no effect here: see whether one matters to you")
	c.skip(d.get("useHyperKubeImage"), "it concerns only kubeadm")
}

func (c *converter) kubeadmNetworks(d *field) {
	networking := d.get("networking")
	c.imply(at("kubernetes.serviceCIDRs"), []string{"10.96.0.0/12"})
	c.setList(networking.get("serviceSubnet"), at("kubernetes.serviceCIDRs"))
	c.setText(networking.get("dnsDomain"), at("kubernetes.clusterDomain"))
	if pods := networking.get("podSubnet"); pods.String() == "" {
		c.imply(controllerManager.section.at("extraArgs.allocate-node-cidrs"), "false")
	}
	c.setList(networking.get("podSubnet"), at("kubernetes.podCIDRs"))
	c.ipFamily()
	c.usable(networking)
}

// kubeadmEndpoint converts the API's address. Without a port it has that of the first master (util.GetControlPlaneEndpoint).
func (c *converter) kubeadmEndpoint(endpoint *field, first []*field) {
	port := "6443"
	for _, d := range first {
		if n, isNumber := d.get("localAPIEndpoint.bindPort").count(); isNumber && n > 0 {
			port = strconv.Itoa(n)
		}
	}

	if endpoint.String() == "" {
		c.todo("controlPlaneEndpoint", "old kubelets and kube-proxy know only the first master's address: give them a load balancer or a "+
			"name before that master is retired")
	}
	if c.usable(endpoint) {
		address := endpoint.String()
		if _, _, err := net.SplitHostPort(address); err != nil {
			address = net.JoinHostPort(strings.Trim(address, "[]"), port)
		}
		c.set(endpoint, at("kubernetes.apiEndpoint"), "https://"+address)
	}
}

// etcdsOwn are the prefixes of etcd's flags that name a member, its addresses or its files.
var etcdsOwn = []string{"name", "data-dir", "initial-", "advertise-", "listen-", "peer-", "cert-file", "key-file", "client-cert", "trusted-ca"}

func (c *converter) kubeadmEtcd(etcd *field, minor uint) {
	local := etcd.get("local")
	c.person(etcd.get("external"), "give one of these endpoints to `rekindle etcd adopt --live`, and put etcd's CA into the directory for "+
		"`rekindle pki import`, as etcd/ca.crt and etcd/ca.key. The old API servers lose their etcd with the last retired member")
	if local.get("imageTag") == nil && etcd.get("external") == nil && minor >= firstEtcd37 {
		c.todo("etcd", "kubeadm 1.37 installs etcd 3.7. If the cluster runs that, set etcd.version to its version")
	}

	c.etcdVersion(local.get("imageTag"))
	c.extraArgs(local.get("extraArgs"), func(f *field, name string, values ...string) {
		if name == "listen-metrics-urls" {
			c.person(f, etcdMetrics)
		}
		if slices.ContainsFunc(etcdsOwn, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			c.person(f, "the agent names members, and chooses their addresses and files: see docs/explanations/etcd.md if another client needs them")
		} else if c.usable(f) {
			c.set(f, at("etcd.extraArgs").key(name), strings.Join(values, ","))
		}
	})
	c.skipUsual(local, usual{"dataDir": "/var/lib/etcd"}, "etcd is on the masters' root volume: see docs/guides/volumes.md for one of its own")
	c.personAll(local, "etcd's certificates have only the members' own names: tell clients that use these", "serverCertSANs", "peerCertSANs")
	c.skipUsual(local, usual{"imageRepository": "registry.k8s.io"}, "etcd's image comes from kubernetes.imageRepository")
	c.usable(local)
	c.usable(etcd)
}

// kubeadmNode converts the settings of one node for all of its role.
func (c *converter) kubeadmNode(d *field, section place) {
	if d.get("controlPlane") != nil {
		section = masters
	}
	for _, port := range []*field{d.get("localAPIEndpoint.bindPort"), d.get("controlPlane.localAPIEndpoint.bindPort")} {
		if port.String() != "6443" {
			c.setText(port, securePort)
		}
	}

	node := d.get("nodeRegistration")
	c.extraArgs(node.get("kubeletExtraArgs"), c.flagsOf(kubelet(section)))
	if len(node.get("taints").items()) > 0 {
		c.person(node.get("taints"), "masters have the control plane's taint: put others into the taints of a pool")
	}
	if taints := node.get("taints"); taints != nil && taints.kind == list && slices.Equal(section, masters) {
		c.person(taints, "new masters have the control plane's taint: give their pods a toleration, or room in a pool")
	}
	c.skipUsual(node, usual{"criSocket": runtimes}, "new nodes run containerd")
	c.person(d.get("patches"), "they are files on the old nodes: write them as `patches`")
	c.person(d.get("skipPhases"), "the new nodes leave out nothing: see whether cluster.yaml has to")
	c.skipRest(d, "it concerns only how kubeadm adds a node")
}
