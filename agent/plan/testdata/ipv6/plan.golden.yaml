cluster: prod.example
role: minion
node: i-0a1b2c3d4e5f60718.ec2.internal
network:
  mode: overlay
  pods:
  - fd00:96::/48
  mtu: 8931
dirs:
- path: /etc/cni/net.d
  mode: "0755"
- path: /etc/containerd/certs.d
  mode: "0755"
- path: /etc/kubernetes
  mode: "0755"
- path: /etc/kubernetes/kubelet.conf.d
  mode: "0755"
- path: /etc/kubernetes/manifests
  mode: "0755"
- path: /etc/kubernetes/pki
  mode: "0755"
- path: /etc/kubernetes/pki/kube-proxy
  mode: "0700"
- path: /opt/cni/bin
  mode: "0755"
- path: /var/lib/kubelet
  mode: "0755"
- path: /var/lib/kubelet/pki
  mode: "0700"
assets:
- object: cni-plugins/linux/amd64/cni-plugins.tgz
  sha256: b3b7895dc460acc5fbfd63a4200e2b65c4b36d7e19ba3da74bc1d8aa83a5c427
  path: /opt/cni/bin
  unpack: true
  shared: true
- object: containerd/linux/amd64/containerd.tar.gz
  sha256: d9d5e9e4ec7a242b2718d5d1adebb99f7dd994f19ccbb36c4bb2996a3e7b2db9
  path: /opt/containerd
  unpack: true
- object: cri-tools/linux/amd64/crictl.tar.gz
  sha256: fe1a7c9ad2a143ac9699ce351a5af71085d440b41efb225fb94594e727f26539
  path: /usr/local/bin
  unpack: true
- object: kubernetes/v1.37.2/linux/amd64/kubelet
  sha256: 3763aea62499859c712696816748747126a3ba3b4ddd2035ae18ce7d00ca21c2
  path: /usr/local/bin/kubelet
  mode: "0755"
- object: ecr-credential-provider/linux/amd64/ecr-credential-provider
  sha256: ce002e0ecc4e2392586a43b47a179e3c81611fe4d70fae2d21b918a28fab3d59
  path: /usr/local/libexec/rekindle/credential-providers/ecr-credential-provider
  mode: "0755"
- object: runc/linux/amd64/runc
  sha256: ceb16b5fd868b05685d36fab12d44554091de09c465f78cfe3e0648aaa5f3d76
  path: /usr/local/sbin/runc
  mode: "0755"
- object: images/linux/amd64/kube-proxy.tar.zst
  sha256: 491a773c853981eea40bf3b7733d844a33767d37daa88e333c91b88b81df1cad
  path: /var/lib/rekindle/images/kube-proxy.tar.zst
  mode: "0644"
- object: images/linux/amd64/pause.tar
  sha256: cd79fc5f5c422997e89b687e04c622950001abefe5e2ed773e2ada6f5a6d30b9
  path: /var/lib/rekindle/images/pause.tar
  mode: "0644"
authorities:
- name: kubernetes
  path: /etc/kubernetes/pki/ca.crt
certs:
- path: /etc/kubernetes/pki/kube-proxy/client.crt
  key: /etc/kubernetes/pki/kube-proxy/client.key
  authority: kubernetes
  commonName: system:kube-proxy
  usages:
  - client
  life: 720h0m0s
  join: kube-proxy
- path: /var/lib/kubelet/pki/kubelet-client-current.pem
  authority: kubernetes
  commonName: system:node:i-0a1b2c3d4e5f60718.ec2.internal
  organizations:
  - system:nodes
  usages:
  - client
  life: 720h0m0s
  join: kubelet-client
- path: /var/lib/kubelet/pki/kubelet.crt
  key: /var/lib/kubelet/pki/kubelet.key
  authority: kubernetes
  commonName: system:node:i-0a1b2c3d4e5f60718.ec2.internal
  organizations:
  - system:nodes
  names:
  - i-0a1b2c3d4e5f60718.ec2.internal
  - 2600:1f18:1234:5600::a
  usages:
  - server
  life: 720h0m0s
  join: kubelet-serving
files:
- path: /etc/containerd/config.toml
  mode: "0644"
  content: |
    # Written by rekindle, for containerd 2. Change it with containerd.config in the configuration.
    version = 3
    imports = [] # otherwise the image's conf.d would override this file

    [grpc]
      address = "/run/containerd/containerd.sock"

    [plugins.'io.containerd.cri.v1.images'.pinned_images]
      # Never collected as garbage: without it no pod starts, and an isolated node may not get it again.
      sandbox = "registry.k8s.io/pause:3.10.1"

    [plugins.'io.containerd.cri.v1.images'.registry]
      config_path = "/etc/containerd/certs.d"

    [plugins.'io.containerd.cri.v1.runtime'.containerd]
      default_runtime_name = "runc"

    [plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc]
      runtime_type = "io.containerd.runc.v2"

    [plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc.options]
      BinaryName = "/usr/local/sbin/runc"
      SystemdCgroup = true
- path: /etc/crictl.yaml
  mode: "0644"
  content: |
    runtime-endpoint: unix:///run/containerd/containerd.sock
    image-endpoint: unix:///run/containerd/containerd.sock
    timeout: 10
- path: /etc/kubernetes/image-credential-provider.yaml
  mode: "0644"
  content: |
    apiVersion: kubelet.config.k8s.io/v1
    kind: CredentialProviderConfig
    providers:
    - name: ecr-credential-provider
      apiVersion: credentialprovider.kubelet.k8s.io/v1
      defaultCacheDuration: 12h0m0s
      matchImages:
      - "*.dkr.ecr.*.amazonaws.com"
      - "*.dkr.ecr-fips.*.amazonaws.com"
      - "*.dkr-ecr.*.on.aws"
      - "*.dkr-ecr-fips.*.on.aws"
      - "*.dkr.ecr.*.amazonaws.com.cn"
      - "*.dkr-ecr.*.on.amazonwebservices.com.cn"
      - "*.dkr.ecr.*.amazonaws.eu"
      - "*.dkr.ecr.*.c2s.ic.gov"
      - "*.dkr.ecr.*.sc2s.sgov.gov"
      - "*.dkr.ecr.*.cloud.adc-e.uk"
      - "*.dkr.ecr.*.csp.hci.ic.gov"
- path: /etc/kubernetes/kube-proxy.conf
  mode: "0600"
  content: |
    apiVersion: v1
    kind: Config
    clusters:
    - name: "prod.example"
      cluster:
        certificate-authority: /etc/kubernetes/pki/ca.crt
        server: "https://api.internal.prod.example:6443"
    users:
    - name: "system:kube-proxy"
      user:
        client-certificate: /etc/kubernetes/pki/kube-proxy/client.crt
        client-key: /etc/kubernetes/pki/kube-proxy/client.key
    contexts:
    - name: default
      context:
        cluster: "prod.example"
        user: "system:kube-proxy"
    current-context: default
- path: /etc/kubernetes/kubelet.conf
  mode: "0600"
  content: |
    apiVersion: v1
    kind: Config
    clusters:
    - name: "prod.example"
      cluster:
        certificate-authority: /etc/kubernetes/pki/ca.crt
        server: "https://api.internal.prod.example:6443"
    users:
    - name: "system:node:i-0a1b2c3d4e5f60718.ec2.internal"
      user:
        client-certificate: /var/lib/kubelet/pki/kubelet-client-current.pem
        client-key: /var/lib/kubelet/pki/kubelet-client-current.pem
    contexts:
    - name: default
      context:
        cluster: "prod.example"
        user: "system:node:i-0a1b2c3d4e5f60718.ec2.internal"
    current-context: default
- path: /etc/kubernetes/manifests/kube-proxy.yaml
  mode: "0600"
  content: |
    apiVersion: v1
    kind: Pod
    metadata:
      name: kube-proxy
      namespace: kube-system
      labels:
        component: kube-proxy
        tier: node
      annotations:
        rekindle/inputs: "@inputs@"
    spec:
      hostNetwork: true
      priority: 2000001000
      priorityClassName: system-node-critical
      tolerations:
      - operator: Exists
      containers:
      - name: kube-proxy
        image: "registry.k8s.io/kube-proxy:v1.37.2"
        imagePullPolicy: IfNotPresent
        command:
        - kube-proxy
        - "--kubeconfig=/etc/kubernetes/kube-proxy.conf"
        - "--hostname-override=i-0a1b2c3d4e5f60718.ec2.internal"
        - "--proxy-mode=iptables"
        - "--healthz-bind-address=[::]:10256"
        - "--detect-local-mode=InterfaceNamePrefix"
        - "--pod-interface-name-prefix=veth"
        - "--v=2"
        livenessProbe:
          httpGet:
            host: "2600:1f18:1234:5600::a"
            path: /livez
            port: 10256
          initialDelaySeconds: 15
          periodSeconds: 10
          timeoutSeconds: 15
          failureThreshold: 8
        resources:
          requests:
            cpu: 100m
        securityContext:
          privileged: true
        volumeMounts:
        - name: kubeconfig
          mountPath: /etc/kubernetes/kube-proxy.conf
          readOnly: true
        - name: ca
          mountPath: /etc/kubernetes/pki/ca.crt
          readOnly: true
        - name: pki
          mountPath: /etc/kubernetes/pki/kube-proxy
          readOnly: true
        - name: modules
          mountPath: /lib/modules
          readOnly: true
        - name: xtables-lock
          mountPath: /run/xtables.lock
      volumes:
      - name: kubeconfig
        hostPath:
          path: /etc/kubernetes/kube-proxy.conf
          type: File
      - name: ca
        hostPath:
          path: /etc/kubernetes/pki/ca.crt
          type: File
      - name: pki
        hostPath:
          path: /etc/kubernetes/pki/kube-proxy
          type: Directory
      - name: modules
        hostPath:
          path: /lib/modules
          type: Directory
      - name: xtables-lock
        hostPath:
          path: /run/xtables.lock
          type: FileOrCreate
  inputs:
  - /etc/kubernetes/kube-proxy.conf
  - /etc/kubernetes/pki/ca.crt
- path: /etc/modules-load.d/kubernetes.conf
  mode: "0644"
  content: |
    # Written by rekindle.
    overlay
    br_netfilter
    nf_conntrack
- path: /etc/profile.d/rekindle.sh
  mode: "0644"
  content: |
    # Written by rekindle: ctr is where containerd is.
    PATH=$PATH:/opt/containerd/bin
- path: /etc/rekindle/api-proxy
  mode: "0644"
  content: |
    # Written by rekindle. This file is why systemd holds the API proxy's socket, 127.0.0.1:6443 (rekindle-api.socket).
- path: /etc/rekindle/env
  mode: "0644"
  content: |
    # Written by rekindle. A shell can source it, and units can name it in EnvironmentFile=.
    API_ENDPOINT=https://api.internal.prod.example:6443
    AVAIL_ZONE=us-east-1a
    CLUSTER=prod.example
    DNS_SUFFIX=amazonaws.com
    ENVIRONMENT=
    ETCD_CLUSTERS=main
    ETCD_ENDPOINTS=
    ETCD_EVENTS_ENDPOINTS=
    ETCD_VERSION=3.6.16
    INSTANCE_ID=i-0a1b2c3d4e5f60718
    KUBERNETES_VERSION=1.37.2
    MASTER_IP=
    NODE_IP=2600:1f18:1234:5600::a
    NODE_NAME=i-0a1b2c3d4e5f60718.ec2.internal
    PARTITION=aws
    PRIVATE_IP=
    PUBLIC_IP=
    REGION=us-east-1
    ROLE=minion
    ZONE_ID=
- path: /etc/rekindle/services.env
  mode: "0644"
  content: |
    # Written by rekindle: the configuration's env, for the services that the agent starts (a proxy, for instance).
- path: /etc/sysctl.d/80-kubernetes.conf
  mode: "0644"
  content: |
    # Written by rekindle. 90-rekindle.conf comes after it.

    # Pods are routed, and bridged traffic passes iptables.
    net.ipv4.ip_forward = 1
    net.bridge.bridge-nf-call-iptables = 1
    net.bridge.bridge-nf-call-ip6tables = 1
    net.ipv6.conf.all.forwarding = 1
    # A router ignores the router advertisements that the VPC's default route comes from, unless told not to.
    net.ipv6.conf.all.accept_ra = 2
    net.ipv6.conf.default.accept_ra = 2

    # What the kubelet's protectKernelDefaults insists on, beside kernel.panic.
    vm.overcommit_memory = 1
    vm.panic_on_oom = 0
    kernel.keys.root_maxkeys = 1000000
    kernel.keys.root_maxbytes = 25000000

    # Many pods watch many files, and talk to many neighbours.
    fs.inotify.max_user_instances = 8192
    fs.inotify.max_user_watches = 524288
    net.ipv4.neigh.default.gc_thresh2 = 8192
    net.ipv4.neigh.default.gc_thresh3 = 16384
    # A new instance or pod can have the address of an old one, but not its MAC address. So a neighbour that is not used is forgotten after
    # a minute, however few there are. (kubernetes#23395; Amazon Linux has the same.)
    net.ipv4.neigh.default.gc_thresh1 = 0
    net.ipv6.neigh.default.gc_thresh1 = 0
    net.ipv6.neigh.default.gc_thresh2 = 8192
    net.ipv6.neigh.default.gc_thresh3 = 16384
- path: /etc/sysctl.d/90-rekindle.conf
  mode: "0644"
  content: |
    # Written by rekindle.

    # A node that panicked comes back, or is replaced, instead of standing there.
    kernel.panic = 10
    kernel.panic_on_oops = 1
- path: /etc/sysctl.d/zz-rekindle-planned.conf
  mode: "0644"
  content: |
    # Written by rekindle. It repeats the settings of its other files here, so that the image's files do not override them.
    fs.inotify.max_user_instances = 8192
    fs.inotify.max_user_watches = 524288
    kernel.keys.root_maxbytes = 25000000
    kernel.keys.root_maxkeys = 1000000
    kernel.panic = 10
    kernel.panic_on_oops = 1
    net.bridge.bridge-nf-call-ip6tables = 1
    net.bridge.bridge-nf-call-iptables = 1
    net.ipv4.ip_forward = 1
    net.ipv4.neigh.default.gc_thresh1 = 0
    net.ipv4.neigh.default.gc_thresh2 = 8192
    net.ipv4.neigh.default.gc_thresh3 = 16384
    net.ipv6.conf.all.accept_ra = 2
    net.ipv6.conf.all.forwarding = 1
    net.ipv6.conf.default.accept_ra = 2
    net.ipv6.neigh.default.gc_thresh1 = 0
    net.ipv6.neigh.default.gc_thresh2 = 8192
    net.ipv6.neigh.default.gc_thresh3 = 16384
    vm.overcommit_memory = 1
    vm.panic_on_oom = 0
- path: /etc/systemd/logind.conf.d/unattended-upgrades-logind-maxdelay.conf
  mode: "0644"
  content: |
    # Written by rekindle. It replaces the file of the same name in /usr/lib, which comes with Debian's and Ubuntu's unattended-upgrades: its
    # 30 seconds win over those that the kubelet asks for, and then the kubelet ends no pods when the machine shuts down (kubernetes#102818).
- path: /etc/systemd/network/99-default.link.d/80-rekindle.conf
  mode: "0644"
  content: |
    # Written by rekindle. udev would change the MAC address of a pod's device after the CNI plugin has noted it.
    [Link]
    MACAddressPolicy=none
- path: /etc/systemd/networkd.conf.d/80-rekindle.conf
  mode: "0644"
  content: |
    # Written by rekindle. CNI plugins own their routes and rules, which systemd-networkd would remove when it restarts.
    [Network]
    ManageForeignRoutes=no
    ManageForeignRoutingPolicyRules=no
- path: /etc/systemd/system/containerd.service
  mode: "0644"
  content: |
    [Unit]
    Description=containerd container runtime
    Documentation=https://containerd.io
    After=network.target local-fs.target
    StartLimitIntervalSec=0

    [Service]
    Type=notify
    Environment=PATH=/opt/containerd/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
    EnvironmentFile=-/etc/rekindle/services.env
    ExecStart=/opt/containerd/bin/containerd
    Restart=always
    RestartSec=5
    # Containers outlive a restart of the daemon; their cgroups are its own to manage.
    KillMode=process
    Delegate=yes
    LimitNOFILE=1048576
    LimitNPROC=infinity
    LimitCORE=infinity
    TasksMax=infinity
    OOMScoreAdjust=-999

    [Install]
    WantedBy=multi-user.target
- path: /etc/systemd/system/kubelet.service
  mode: "0600"
  content: |
    [Unit]
    Description=Kubernetes node agent
    Documentation=https://kubernetes.io/docs/reference/command-line-tools-reference/kubelet/
    Wants=containerd.service network-online.target
    After=containerd.service network-online.target
    StartLimitIntervalSec=0

    [Service]
    # It says when it is up (sd_notify), so one that dies of its flags or configuration fails its start and is not "ready".
    Type=notify
    ExecStart=/usr/local/bin/kubelet
    Restart=always
    RestartSec=5
    # Mount helpers of volumes outlive a restart of the kubelet.
    KillMode=process
    CPUAccounting=true
    MemoryAccounting=true

    [Install]
    WantedBy=multi-user.target
- path: /etc/systemd/system/kubelet.service.d/10-rekindle.conf
  mode: "0600"
  content: |
    [Service]
    EnvironmentFile=-/etc/rekindle/services.env
    EnvironmentFile=/var/lib/kubelet/rekindle-flags.env
    ExecStart=
    ExecStart=/usr/local/bin/kubelet $KUBELET_ARGS
- path: /etc/systemd/system/modprobe@softdog.service.d/80-rekindle.conf
  mode: "0644"
  content: |
    # Written by rekindle. The agent loads softdog through this unit, which would heed the kernel package's blacklist. Ubuntu's lists softdog.
    [Service]
    ExecStart=
    ExecStart=-/sbin/modprobe -q softdog
- path: /etc/systemd/system/rekindle-images-first.service
  mode: "0644"
  content: |
    [Unit]
    Description=Import of the container images that this node starts with
    Wants=containerd.service
    After=containerd.service
    Before=kubelet.service

    [Service]
    Type=oneshot
    RemainAfterExit=yes
    ExecStart=/usr/bin/rekindle import-images --first=registry.k8s.io/pause:3.10.1
- path: /etc/systemd/system/rekindle-images.service
  mode: "0644"
  content: |
    [Unit]
    Description=Import of the published container images
    Wants=containerd.service
    After=containerd.service rekindle-images-first.service

    [Service]
    Type=oneshot
    RemainAfterExit=yes
    ExecStart=/usr/bin/rekindle import-images
- path: /var/lib/kubelet/config.yaml
  mode: "0600"
  content: |
    apiVersion: kubelet.config.k8s.io/v1beta1
    kind: KubeletConfiguration

    # Identity
    providerID: "aws:///us-east-1a/i-0a1b2c3d4e5f60718"

    # Who may talk to it, and as whom it serves. The agent renews its certificates; the kubelet reads the files again and asks
    # the API server for none.
    address: "::"
    authentication:
      anonymous:
        enabled: false
      webhook:
        enabled: true
        cacheTTL: 2m0s
      x509:
        clientCAFile: /etc/kubernetes/pki/ca.crt
    authorization:
      mode: Webhook
      webhook:
        cacheAuthorizedTTL: 5m0s
        cacheUnauthorizedTTL: 30s
    readOnlyPort: 0
    healthzBindAddress: 127.0.0.1
    healthzPort: 10248
    rotateCertificates: false
    serverTLSBootstrap: false
    tlsCertFile: /var/lib/kubelet/pki/kubelet.crt
    tlsPrivateKeyFile: /var/lib/kubelet/pki/kubelet.key
    tlsMinVersion: VersionTLS12
    tlsCipherSuites:
    - TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256
    - TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384
    - TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256
    - TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256
    - TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384
    - TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256

    # Pods
    clusterDomain: "cluster.local"
    clusterDNS:
    - "fd00:64::a"
    resolvConf: "/run/systemd/resolve/resolv.conf"
    maxPods: 110
    staticPodPath: /etc/kubernetes/manifests
    serializeImagePulls: false
    maxParallelImagePulls: 5
    containerLogMaxSize: 50Mi
    containerLogMaxFiles: 5

    # The machine
    cgroupDriver: systemd
    containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
    protectKernelDefaults: true
    kubeReserved:
      cpu: 70m
      ephemeral-storage: 1024Mi
      memory: 1465Mi
    enforceNodeAllocatable:
    - pods
    evictionHard:
      memory.available: 100Mi
      nodefs.available: 10%
      nodefs.inodesFree: 5%
      imagefs.available: 10%
      imagefs.inodesFree: 5%
    shutdownGracePeriod: 1m30s
    shutdownGracePeriodCriticalPods: 30s
- path: /var/lib/kubelet/rekindle-flags.env
  mode: "0644"
  content: |
    # Written by rekindle. Change it with kubelet.extraArgs in the configuration.
    KUBELET_ARGS="--config=/var/lib/kubelet/config.yaml --config-dir=/etc/kubernetes/kubelet.conf.d --kubeconfig=/etc/kubernetes/kubelet.conf --cloud-provider=external --hostname-override=i-0a1b2c3d4e5f60718.ec2.internal --node-ip=2600:1f18:1234:5600::a --node-labels=topology.kubernetes.io/region=us-east-1,topology.kubernetes.io/zone=us-east-1a --image-credential-provider-config=/etc/kubernetes/image-credential-provider.yaml --image-credential-provider-bin-dir=/usr/local/libexec/rekindle/credential-providers --v=2"
units:
- name: systemd-modules-load.service
  state: started
  inputs:
  - /etc/modules-load.d/kubernetes.conf
- name: systemd-sysctl.service
  state: started
  inputs:
  - /etc/sysctl.d/80-kubernetes.conf
  - /etc/sysctl.d/90-rekindle.conf
  - /etc/sysctl.d/zz-rekindle-planned.conf
- name: containerd.service
  state: started
  enable: true
  inputs:
  - /etc/containerd/config.toml
  - /etc/rekindle/services.env
  - /etc/systemd/system/containerd.service
  - /opt/containerd
  - /usr/local/sbin/runc
  exclusive: true
- name: rekindle-images-first.service
  state: started
  inputs:
  - /etc/systemd/system/rekindle-images-first.service
  - /var/lib/rekindle/images/kube-proxy.tar.zst
  - /var/lib/rekindle/images/pause.tar
- name: kubelet.service
  state: started
  inputs:
  - /etc/kubernetes/image-credential-provider.yaml
  - /etc/kubernetes/kubelet.conf
  - /etc/rekindle/services.env
  - /etc/systemd/system/kubelet.service
  - /etc/systemd/system/kubelet.service.d/10-rekindle.conf
  - /usr/local/bin/kubelet
  - /var/lib/kubelet/config.yaml
  - /var/lib/kubelet/rekindle-flags.env
  exclusive: true
- name: rekindle-images.service
  state: started
  inputs:
  - /etc/systemd/system/rekindle-images.service
  - /var/lib/rekindle/images/kube-proxy.tar.zst
  - /var/lib/rekindle/images/pause.tar
