description: What every node of the cluster has; a container runtime, the kubelet and kube-proxy.
abstract: true
extends: [base]

dirs:
- path: /etc/cni/net.d
- path: /etc/containerd/certs.d
- path: /etc/kubernetes
- path: /etc/kubernetes/kubelet.conf.d
- path: /etc/kubernetes/manifests
- path: /etc/kubernetes/pki
- path: /etc/kubernetes/pki/kube-proxy
  mode: "0700"
  when: '{{ not .Config.Kubernetes.Proxy.Disabled }}'
- path: /opt/cni/bin
- path: /var/lib/kubelet
- path: /var/lib/kubelet/pki
  mode: "0700"

assets:
- object: kubernetes/v{{ .Kubernetes.Version }}/linux/{{ .Machine.Arch }}/kubelet
  path: /usr/local/bin/kubelet
- object: containerd/linux/{{ .Machine.Arch }}/containerd.tar.gz
  name: containerd
  path: /opt/containerd
  unpack: true
- object: runc/linux/{{ .Machine.Arch }}/runc
  path: /usr/local/sbin/runc
- object: cni-plugins/linux/{{ .Machine.Arch }}/cni-plugins.tgz
  name: cni-plugins
  path: /opt/cni/bin
  unpack: true
  shared: true # Calico and the VPC CNI plugin install their own builds of the standard plugins
- object: cri-tools/linux/{{ .Machine.Arch }}/crictl.tar.gz
  name: crictl
  path: /usr/local/bin
  unpack: true
  optional: true
- object: ecr-credential-provider/linux/{{ .Machine.Arch }}/ecr-credential-provider
  name: ecr-credential-provider
  path: /usr/local/libexec/rekindle/credential-providers/ecr-credential-provider
  optional: true
# Archives for every node, and those for this role only.
- object: images/linux/{{ .Machine.Arch }}/*.tar*
  name: images
  path: /var/lib/rekindle/images
  mode: "0644"
  optional: true
- object: images/linux/{{ .Machine.Arch }}/{{ .Role }}/*.tar*
  name: role-images
  path: /var/lib/rekindle/images
  mode: "0644"
  optional: true

authorities:
- name: kubernetes
  path: /etc/kubernetes/pki/ca.crt

# A master signs these three for any node that proves which instance it is, for exactly this subject and these names.
certs:
- path: /var/lib/kubelet/pki/kubelet-client-current.pem   # certificate and key in one file, as the kubelet's own rotation does
  authority: kubernetes
  commonName: 'system:node:{{ .Node.Name }}'
  organizations: ['system:nodes']
  usages: [client]
  join: kubelet-client
- path: /var/lib/kubelet/pki/kubelet.crt
  key: /var/lib/kubelet/pki/kubelet.key
  authority: kubernetes
  commonName: 'system:node:{{ .Node.Name }}'
  organizations: ['system:nodes']
  names: ['{{ .Node.Name }}', '{{ .Instance.PrivateDNSName }}', '{{ join "," .Node.IPs }}']
  usages: [server]
  join: kubelet-serving
- path: /etc/kubernetes/pki/kube-proxy/client.crt
  key: /etc/kubernetes/pki/kube-proxy/client.key
  authority: kubernetes
  commonName: system:kube-proxy
  usages: [client]
  join: kube-proxy
  when: '{{ not .Config.Kubernetes.Proxy.Disabled }}'

files:
- path: /etc/kubernetes/image-credential-provider.yaml
  when: '{{ wanted "ecr-credential-provider" }}'
- path: /etc/kubernetes/kubelet.conf
  mode: "0600"
- path: /etc/kubernetes/kubelet.conf.d/50-operator.conf
  mode: "0600"
  when: '{{ if .Config.Kubelet.Config }}true{{ end }}'
- path: /etc/kubernetes/kube-proxy.conf
  mode: "0600"
  when: '{{ not .Config.Kubernetes.Proxy.Disabled }}'
- path: /etc/kubernetes/manifests/kube-proxy.yaml
  mode: "0600"
  inputs: [/etc/kubernetes/kube-proxy.conf, /etc/kubernetes/pki/ca.crt]
  when: '{{ not .Config.Kubernetes.Proxy.Disabled }}'
- path: /var/lib/kubelet/config.yaml
  mode: "0600"
- path: /etc/systemd/system/kubelet.service
  mode: "0600"
- path: /etc/systemd/system/kubelet.service.d/10-rekindle.conf
  mode: "0600"
- path: /etc/systemd/system/containerd.service.d/15-rekindle-proxy.conf
  when: '{{ if .ProxyEnv }}true{{ end }}'
- path: /etc/systemd/system/kubelet.service.d/15-rekindle-proxy.conf
  mode: "0600"
  when: '{{ if .ProxyEnv }}true{{ end }}'
- path: /etc/systemd/system/rekindle-images-first.service
  when: '{{ if .Images }}true{{ end }}'
- path: /etc/systemd/system/rekindle-images.service
  when: '{{ if .Images }}true{{ end }}'
- path: /etc/systemd/system/rekindle-other-interfaces.service
  when: '{{ if or .Config.Node.ENIPods (eq (index .Config.Env "ENI_PODS") "true") }}true{{ end }}'

units:
# Packer's eni_pods sets the variable, for a plugin that attaches interfaces without node.eniPods.
- name: rekindle-other-interfaces.service
  enable: true
  when: '{{ if or .Config.Node.ENIPods (eq (index .Config.Env "ENI_PODS") "true") }}true{{ end }}'
- name: containerd.service
  enable: true
  exclusive: true
  inputs:
  - /etc/containerd/config.toml
  - /etc/rekindle/proxy-ca/ca.pem
  - /etc/rekindle/proxy.env
  - /etc/rekindle/services.env
  - /etc/systemd/system/containerd.service
  - /etc/systemd/system/containerd.service.d/*
  - /opt/containerd
  - /usr/local/sbin/runc
# What the kubelet needs for its start; the other images come while its first pods start.
- name: rekindle-images-first.service
  inputs:
  - /etc/systemd/system/rekindle-images-first.service
  - /var/lib/rekindle/images/*
  when: '{{ if .Images }}true{{ end }}'
# Not enabled: at boot the agent starts it, once everything that it needs is there.
- name: kubelet.service
  exclusive: true
  inputs:
  - /etc/kubernetes/image-credential-provider.yaml
  - /etc/kubernetes/kubelet.conf
  - /etc/kubernetes/kubelet.conf.d/*
  # Up to 1.35 a client reads the authority that its kubeconfig names once (client-go, ClientsAllowCARotation).
  - '{{ if lt .Kubernetes.Minor 36 }}/etc/kubernetes/pki/ca.crt{{ end }}'
  - /etc/rekindle/proxy-ca/ca.pem
  - /etc/rekindle/proxy.env
  - /etc/rekindle/services.env
  - /etc/systemd/system/kubelet.service
  - /etc/systemd/system/kubelet.service.d/*
  - /usr/local/bin/kubelet
  - /var/lib/kubelet/config.yaml
  - /var/lib/kubelet/rekindle-flags.env
- name: rekindle-images.service
  inputs:
  - /etc/systemd/system/rekindle-images.service
  - /var/lib/rekindle/images/*
  when: '{{ if .Images }}true{{ end }}'
