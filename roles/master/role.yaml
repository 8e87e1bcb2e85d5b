description: A control plane node; it carries the members of etcd too, unless they have nodes of their own.
extends: [etcd, common]
etcd: '{{ not .Config.Etcd.Endpoints }}'

taints:
- key: node-role.kubernetes.io/control-plane
  effect: NoSchedule

assets:
- object: kubernetes/v{{ .Kubernetes.Version }}/linux/{{ .Machine.Arch }}/kubectl
  path: /usr/local/bin/kubectl
  optional: true

dirs:
- path: /etc/kubernetes/pki/etcd
- path: /var/lib/rekindle/pki
  mode: "0700"
- path: /var/log/kubernetes
  mode: "0700"

authorities:
- name: kubernetes
  key: /etc/kubernetes/pki/ca.key
  signer: /etc/kubernetes/pki/ca-signer.crt
- name: front-proxy
  path: /etc/kubernetes/pki/front-proxy-ca.crt
  key: /etc/kubernetes/pki/front-proxy-ca.key
- name: service-account
  path: /etc/kubernetes/pki/sa.pub
  key: /etc/kubernetes/pki/sa.key

# In kubeadm's layout and with its subjects, but for one: where kubeadm has the group kubeadm:cluster-admins, this has
# system:masters. That group is nobody until a ClusterRoleBinding exists, which `kubeadm init` makes; system:masters the
# API server knows by itself.
certs:
- path: /etc/kubernetes/pki/apiserver.crt
  key: /etc/kubernetes/pki/apiserver.key
  authority: kubernetes
  commonName: kube-apiserver
  names: ['{{ join "," .Kubernetes.ServerNames }}']
  usages: [server]
- path: /etc/kubernetes/pki/apiserver-kubelet-client.crt
  key: /etc/kubernetes/pki/apiserver-kubelet-client.key
  authority: kubernetes
  commonName: kube-apiserver-kubelet-client
  organizations: ['system:masters']
  usages: [client]
- path: /etc/kubernetes/pki/apiserver-etcd-client.crt
  key: /etc/kubernetes/pki/apiserver-etcd-client.key
  authority: etcd
  commonName: kube-apiserver-etcd-client
  usages: [client]
  when: '{{ not .Etcd.Plaintext }}'
- path: /etc/kubernetes/pki/front-proxy-client.crt
  key: /etc/kubernetes/pki/front-proxy-client.key
  authority: front-proxy
  commonName: front-proxy-client
  usages: [client]
- path: /etc/kubernetes/admin.conf
  authority: kubernetes
  commonName: kubernetes-admin
  organizations: ['system:masters']
  usages: [client]
  kubeconfig: '{{ .Kubernetes.LocalEndpoint }}'
- path: /etc/kubernetes/controller-manager.conf
  authority: kubernetes
  commonName: system:kube-controller-manager
  usages: [client]
  kubeconfig: '{{ .Kubernetes.LocalEndpoint }}'
  when: '{{ not .Config.Kubernetes.ControllerManager.Disabled }}'
- path: /etc/kubernetes/scheduler.conf
  authority: kubernetes
  commonName: system:kube-scheduler
  usages: [client]
  kubeconfig: '{{ .Kubernetes.LocalEndpoint }}'
  when: '{{ not .Config.Kubernetes.Scheduler.Disabled }}'
# What the agent itself serves nodes with that want to join.
- path: /var/lib/rekindle/pki/join.crt
  key: /var/lib/rekindle/pki/join.key
  authority: kubernetes
  commonName: rekindle-join
  names: ['join.internal.{{ .Cluster }}', 'api.internal.{{ .Cluster }}', '{{ join "," .Node.IPs }}', '127.0.0.1']
  usages: [server]

# Inputs are what a component reads only when it starts; all other certificates it reads again by itself
# (docs/reference/roles.md, "Who reads which certificate"). One master at a time restarts a component.
files:
- path: /etc/kubernetes/admission.yaml
  mode: "0600"
  when: '{{ eq .Config.Hardening "cis" }}'
- path: /etc/kubernetes/audit-policy.yaml
  mode: "0600"
- path: /etc/kubernetes/authentication.yaml
  mode: "0600"
  when: '{{ and .Kubernetes.AnonymousHealth (not .Config.Kubernetes.APIServer.Disabled) }}'
- path: /etc/kubernetes/iam-authenticator.yaml
  mode: "0600"
  when: '{{ if .Config.Access.IAM }}{{ not .Config.Kubernetes.APIServer.Disabled }}{{ end }}'
- path: /etc/kubernetes/encryption/config.yaml
  mode: "0600"
  when: '{{ .Kubernetes.Encrypts }}'
- path: /etc/systemd/system/system.slice.d/10-rekindle.conf
  when: '{{ carries "main" "pod" }}'
- path: /etc/systemd/system/rekindle-kms.service
  when: '{{ if .Kubernetes.KMSKey }}true{{ end }}'
- path: /etc/kubernetes/manifests/kube-apiserver.yaml
  mode: "0600"
  inputs:
  - '{{ if eq .Config.Hardening "cis" }}/etc/kubernetes/admission.yaml{{ end }}'
  - /etc/kubernetes/audit-policy.yaml
  - /etc/kubernetes/authentication.yaml
  - /etc/kubernetes/iam-authenticator.yaml
  # --kubelet-certificate-authority: from 1.36 on it is read again (client-go, ClientsAllowCARotation).
  - '{{ if lt .Kubernetes.Minor 36 }}/etc/kubernetes/pki/ca.crt{{ end }}'
  - /etc/kubernetes/pki/etcd/ca.crt
  - /etc/kubernetes/pki/sa.*
  exclusive: kubelet.service
  when: '{{ not .Config.Kubernetes.APIServer.Disabled }}'
- path: /etc/kubernetes/manifests/kube-controller-manager.yaml
  mode: "0600"
  inputs:
  - /etc/kubernetes/controller-manager.conf
  - /etc/kubernetes/pki/ca.crt   # --root-ca-file
  - /etc/kubernetes/pki/sa.key
  exclusive: kubelet.service
  when: '{{ not .Config.Kubernetes.ControllerManager.Disabled }}'
- path: /etc/kubernetes/manifests/kube-scheduler.yaml
  mode: "0600"
  inputs: [/etc/kubernetes/scheduler.conf]
  exclusive: kubelet.service
  when: '{{ not .Config.Kubernetes.Scheduler.Disabled }}'
# What the cluster gets: docs/reference/addons.md.
- path: /etc/rekindle/addons/coredns/cluster-role.yaml
  when: '{{ not .Config.Kubernetes.DNS.Disabled }}'
- path: /etc/rekindle/addons/coredns/cluster-role-binding.yaml
  when: '{{ not .Config.Kubernetes.DNS.Disabled }}'
- path: /etc/rekindle/addons/coredns/config.yaml
  when: '{{ not .Config.Kubernetes.DNS.Disabled }}'
- path: /etc/rekindle/addons/coredns/deployment.yaml
  when: '{{ not .Config.Kubernetes.DNS.Disabled }}'
- path: /etc/rekindle/addons/coredns/disruption-budget.yaml
  when: '{{ not .Config.Kubernetes.DNS.Disabled }}'
- path: /etc/rekindle/addons/coredns/service.yaml
  when: '{{ not .Config.Kubernetes.DNS.Disabled }}'
- path: /etc/rekindle/addons/pod-identity/policy.yaml
  when: '{{ if .Config.Access.Pods }}true{{ end }}'
- path: /etc/rekindle/addons/pod-networks/policy.yaml
  when: '{{ .Kubernetes.NodeCIDRs }}'
- path: /etc/rekindle/addons/coredns/service-account.yaml
  when: '{{ not .Config.Kubernetes.DNS.Disabled }}'

units:
- name: rekindle-kms.service
  inputs: [/etc/rekindle/proxy-ca/ca.pem, /etc/rekindle/proxy.env, /etc/systemd/system/rekindle-kms.service]
  before: kubelet.service
  when: '{{ if .Kubernetes.KMSKey }}true{{ end }}'
