cluster: lab.example
role: master
node: i-0a1b2c3d4e5f60718
network:
  mode: overlay
  pods:
  - 100.96.0.0/11
  mtu: 8951
dirs:
- path: /etc/cni/net.d
  mode: "0755"
- path: /etc/containerd/certs.d
  mode: "0755"
- path: /etc/etcd
  mode: "0755"
- path: /etc/kubernetes
  mode: "0755"
- path: /etc/kubernetes/kubelet.conf.d
  mode: "0755"
- path: /etc/kubernetes/manifests
  mode: "0755"
- path: /etc/kubernetes/pki
  mode: "0755"
- path: /etc/kubernetes/pki/etcd
  mode: "0755"
- path: /etc/kubernetes/pki/kube-proxy
  mode: "0700"
- path: /opt/cni/bin
  mode: "0755"
- path: /var/lib/etcd
  mode: "0700"
- path: /var/lib/kubelet
  mode: "0755"
- path: /var/lib/kubelet/pki
  mode: "0700"
- path: /var/lib/rekindle/pki
  mode: "0700"
- path: /var/log/kubernetes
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
- object: etcd-release/v3.6.16/linux/amd64/etcdctl
  sha256: 5dbc16c1fa96f877a7b66a9938b01947b2fca9927242d1490bc258fd5a96209f
  path: /usr/local/bin/etcdctl
  mode: "0755"
- object: etcd-release/v3.6.16/linux/amd64/etcdutl
  sha256: 36b75646dbaa21cbf1506d3e074f55ec3e6e1d3fa0973d3463f205db61745406
  path: /usr/local/bin/etcdutl
  mode: "0755"
- object: kubernetes/v1.37.2/linux/amd64/kubectl
  sha256: dea987274793be926814da4947b269a7c41bf6ef23d39ee3c5ed8eb6f7534894
  path: /usr/local/bin/kubectl
  mode: "0755"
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
- object: images/linux/amd64/master/control-plane.tar
  sha256: 2f2f29a82614b29fdaf1ba48997aac104f5eb410ab5861e31e3a38726015848b
  path: /var/lib/rekindle/images/control-plane.tar
  mode: "0644"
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
  key: /etc/kubernetes/pki/ca.key
  signer: /etc/kubernetes/pki/ca-signer.crt
- name: front-proxy
  path: /etc/kubernetes/pki/front-proxy-ca.crt
  key: /etc/kubernetes/pki/front-proxy-ca.key
- name: service-account
  path: /etc/kubernetes/pki/sa.pub
  key: /etc/kubernetes/pki/sa.key
certs:
- path: /etc/kubernetes/admin.conf
  authority: kubernetes
  commonName: kubernetes-admin
  organizations:
  - system:masters
  usages:
  - client
  life: 720h0m0s
  kubeconfig: https://127.0.0.10:6443
- path: /etc/kubernetes/controller-manager.conf
  authority: kubernetes
  commonName: system:kube-controller-manager
  usages:
  - client
  life: 720h0m0s
  kubeconfig: https://127.0.0.10:6443
- path: /etc/kubernetes/pki/apiserver-kubelet-client.crt
  key: /etc/kubernetes/pki/apiserver-kubelet-client.key
  authority: kubernetes
  commonName: kube-apiserver-kubelet-client
  organizations:
  - system:masters
  usages:
  - client
  life: 720h0m0s
- path: /etc/kubernetes/pki/apiserver.crt
  key: /etc/kubernetes/pki/apiserver.key
  authority: kubernetes
  commonName: kube-apiserver
  names:
  - kubernetes
  - kubernetes.default
  - kubernetes.default.svc
  - kubernetes.default.svc.cluster.local
  - api.internal.lab.example
  - i-0a1b2c3d4e5f60718
  - ip-127-0-0-10.cn-north-1.compute.internal
  - localhost
  - 100.64.0.1
  - 127.0.0.10
  - 127.0.0.1
  - ::1
  usages:
  - server
  life: 720h0m0s
- path: /etc/kubernetes/pki/front-proxy-client.crt
  key: /etc/kubernetes/pki/front-proxy-client.key
  authority: front-proxy
  commonName: front-proxy-client
  usages:
  - client
  life: 720h0m0s
- path: /etc/kubernetes/pki/kube-proxy/client.crt
  key: /etc/kubernetes/pki/kube-proxy/client.key
  authority: kubernetes
  commonName: system:kube-proxy
  usages:
  - client
  life: 720h0m0s
- path: /etc/kubernetes/scheduler.conf
  authority: kubernetes
  commonName: system:kube-scheduler
  usages:
  - client
  life: 720h0m0s
  kubeconfig: https://127.0.0.10:6443
- path: /var/lib/kubelet/pki/kubelet-client-current.pem
  authority: kubernetes
  commonName: system:node:i-0a1b2c3d4e5f60718
  organizations:
  - system:nodes
  usages:
  - client
  life: 720h0m0s
- path: /var/lib/kubelet/pki/kubelet.crt
  key: /var/lib/kubelet/pki/kubelet.key
  authority: kubernetes
  commonName: system:node:i-0a1b2c3d4e5f60718
  organizations:
  - system:nodes
  names:
  - i-0a1b2c3d4e5f60718
  - ip-127-0-0-10.cn-north-1.compute.internal
  - 127.0.0.10
  usages:
  - server
  life: 720h0m0s
- path: /var/lib/rekindle/pki/join.crt
  key: /var/lib/rekindle/pki/join.key
  authority: kubernetes
  commonName: rekindle-join
  names:
  - join.internal.lab.example
  - api.internal.lab.example
  - 127.0.0.10
  - 127.0.0.1
  usages:
  - server
  life: 720h0m0s
etcd:
- name: main
  member: i-0a1b2c3d4e5f60718
  dataDir: /var/lib/etcd/main
  configPath: /etc/etcd/main.yaml
  version: 3.6.16
  peerURL: http://i-0a1b2c3d4e5f60718.main.etcd.internal.lab.example:2380
  clientURL: http://i-0a1b2c3d4e5f60718.main.etcd.internal.lab.example:2379
  domain: main.etcd.internal.lab.example
  address: 127.0.0.10
  scheme: http
  clientPort: 2379
  peerPort: 2380
  base:
    feature-gates: InitialCorruptCheck=true
    listen-client-urls: http://127.0.0.10:2379
    listen-metrics-urls: http://127.0.0.10:2391
    listen-peer-urls: http://127.0.0.10:2380
    log-level: info
    logger: zap
    quota-backend-bytes: 8589934592
    watch-progress-notify-interval: 5000000000
- name: events
  member: i-0a1b2c3d4e5f60718
  dataDir: /var/lib/etcd/events
  configPath: /etc/etcd/events.yaml
  version: 3.6.16
  peerURL: http://i-0a1b2c3d4e5f60718.events.etcd.internal.lab.example:2382
  clientURL: http://i-0a1b2c3d4e5f60718.events.etcd.internal.lab.example:2381
  domain: events.etcd.internal.lab.example
  address: 127.0.0.10
  scheme: http
  clientPort: 2381
  peerPort: 2382
  base:
    feature-gates: InitialCorruptCheck=true
    listen-client-urls: http://127.0.0.10:2381
    listen-metrics-urls: http://127.0.0.10:2392
    listen-peer-urls: http://127.0.0.10:2382
    log-level: info
    logger: zap
    quota-backend-bytes: 8589934592
    watch-progress-notify-interval: 5000000000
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
- path: /etc/kubernetes/audit-policy.yaml
  mode: "0600"
  content: |
    # Who did what to which object, without the objects themselves: a secret's content must never reach a log.
    apiVersion: audit.k8s.io/v1
    kind: Policy
    omitStages:
    - RequestReceived
    rules:
    # The control plane watching itself, and probes, would be nearly all of the log.
    - level: None
      users:
      - system:apiserver
      - system:kube-controller-manager
      - system:kube-scheduler
      - system:kube-proxy
      verbs: [get, list, watch]
    - level: None
      userGroups: [system:nodes]
      verbs: [get, list, watch]
    - level: None
      nonResourceURLs:
      - /healthz*
      - /livez*
      - /readyz*
      - /version
    - level: None
      resources:
      - group: ""
        resources: [events]
      - group: events.k8s.io
        resources: [events]
    - level: None
      resources:
      - group: coordination.k8s.io
        resources: [leases]
    - level: Metadata
- path: /etc/kubernetes/authentication.yaml
  mode: "0600"
  content: |
    # Without a certificate or a token one can ask how the API server is, as probes and load balancers do, and nothing else.
    apiVersion: apiserver.config.k8s.io/v1
    kind: AuthenticationConfiguration
    anonymous:
      enabled: true
      conditions:
      - path: /healthz
      - path: /livez
      - path: /readyz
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
    - name: "lab.example"
      cluster:
        certificate-authority: /etc/kubernetes/pki/ca.crt
        server: "https://127.0.0.10:6443"
    users:
    - name: "system:kube-proxy"
      user:
        client-certificate: /etc/kubernetes/pki/kube-proxy/client.crt
        client-key: /etc/kubernetes/pki/kube-proxy/client.key
    contexts:
    - name: default
      context:
        cluster: "lab.example"
        user: "system:kube-proxy"
    current-context: default
- path: /etc/kubernetes/kubelet.conf
  mode: "0600"
  content: |
    apiVersion: v1
    kind: Config
    clusters:
    - name: "lab.example"
      cluster:
        certificate-authority: /etc/kubernetes/pki/ca.crt
        server: "https://127.0.0.10:6443"
    users:
    - name: "system:node:i-0a1b2c3d4e5f60718"
      user:
        client-certificate: /var/lib/kubelet/pki/kubelet-client-current.pem
        client-key: /var/lib/kubelet/pki/kubelet-client-current.pem
    contexts:
    - name: default
      context:
        cluster: "lab.example"
        user: "system:node:i-0a1b2c3d4e5f60718"
    current-context: default
- path: /etc/kubernetes/manifests/etcd-events.yaml
  mode: "0600"
  content: |
    apiVersion: v1
    kind: Pod
    metadata:
      name: etcd-events
      namespace: kube-system
      labels:
        component: etcd-events
        tier: control-plane
      annotations:
        rekindle/config-digest: "dbc7c46e0b50e1be"
        # Another minor version of the kubelet restarts every static pod. This makes that a planned restart of etcd.
        rekindle/kubelet: "1.37"
    spec:
      hostNetwork: true
      dnsConfig:
        options: [{name: timeout, value: "1"}, {name: attempts, value: "1"}]
      priority: 2000001000
      priorityClassName: system-node-critical
      securityContext:
        seccompProfile:
          type: RuntimeDefault
      tolerations:
      - operator: Exists
      containers:
      - name: etcd
        image: "registry.k8s.io/etcd:3.6.16-0"
        imagePullPolicy: IfNotPresent
        command:
        - etcd
        - --config-file=/etc/etcd/events.yaml
        startupProbe:
          httpGet:
            host: "127.0.0.10"
            path: /readyz?exclude=non_learner
            port: 2392
            scheme: HTTP
          initialDelaySeconds: 10
          periodSeconds: 10
          timeoutSeconds: 15
          failureThreshold: 24
        livenessProbe:
          httpGet:
            host: "127.0.0.10"
            path: /livez
            port: 2392
            scheme: HTTP
          initialDelaySeconds: 10
          periodSeconds: 10
          timeoutSeconds: 15
          failureThreshold: 8
        readinessProbe:
          httpGet:
            host: "127.0.0.10"
            path: /readyz
            port: 2392
            scheme: HTTP
          periodSeconds: 1
          timeoutSeconds: 15
          failureThreshold: 3
        resources:
          requests:
            cpu: 100m
            memory: 100Mi
        volumeMounts:
        - name: config
          mountPath: /etc/etcd/events.yaml
          readOnly: true
        - name: data
          mountPath: /var/lib/etcd/events
        # The agent marks the data before it starts etcd. On a disk that is empty nobody else does.
        - name: marker
          mountPath: /run/rekindle/member.json
          readOnly: true
        # Peers are known by names that the agent keeps in the host's file.
        - name: hosts
          mountPath: /etc/hosts
          readOnly: true
      volumes:
      - name: config
        hostPath:
          path: /etc/etcd/events.yaml
          type: File
      - name: data
        hostPath:
          path: /var/lib/etcd/events
          type: Directory
      - name: marker
        hostPath:
          path: /var/lib/etcd/events/member.json
          type: File
      - name: hosts
        hostPath:
          path: /etc/hosts
          type: File
  exclusive: kubelet.service
- path: /etc/kubernetes/manifests/etcd-main.yaml
  mode: "0600"
  content: |
    apiVersion: v1
    kind: Pod
    metadata:
      name: etcd-main
      namespace: kube-system
      labels:
        component: etcd-main
        tier: control-plane
      annotations:
        rekindle/config-digest: "ff87e4a4b90c4379"
        # Another minor version of the kubelet restarts every static pod. This makes that a planned restart of etcd.
        rekindle/kubelet: "1.37"
    spec:
      hostNetwork: true
      dnsConfig:
        options: [{name: timeout, value: "1"}, {name: attempts, value: "1"}]
      priority: 2000001000
      priorityClassName: system-node-critical
      securityContext:
        seccompProfile:
          type: RuntimeDefault
      tolerations:
      - operator: Exists
      containers:
      - name: etcd
        image: "registry.k8s.io/etcd:3.6.16-0"
        imagePullPolicy: IfNotPresent
        command:
        - etcd
        - --config-file=/etc/etcd/main.yaml
        startupProbe:
          httpGet:
            host: "127.0.0.10"
            path: /readyz?exclude=non_learner
            port: 2391
            scheme: HTTP
          initialDelaySeconds: 10
          periodSeconds: 10
          timeoutSeconds: 15
          failureThreshold: 24
        livenessProbe:
          httpGet:
            host: "127.0.0.10"
            path: /livez
            port: 2391
            scheme: HTTP
          initialDelaySeconds: 10
          periodSeconds: 10
          timeoutSeconds: 15
          failureThreshold: 8
        readinessProbe:
          httpGet:
            host: "127.0.0.10"
            path: /readyz
            port: 2391
            scheme: HTTP
          periodSeconds: 1
          timeoutSeconds: 15
          failureThreshold: 3
        resources:
          requests:
            cpu: 300m
            memory: 100Mi
        volumeMounts:
        - name: config
          mountPath: /etc/etcd/main.yaml
          readOnly: true
        - name: data
          mountPath: /var/lib/etcd/main
        # The agent marks the data before it starts etcd. On a disk that is empty nobody else does.
        - name: marker
          mountPath: /run/rekindle/member.json
          readOnly: true
        # Peers are known by names that the agent keeps in the host's file.
        - name: hosts
          mountPath: /etc/hosts
          readOnly: true
      volumes:
      - name: config
        hostPath:
          path: /etc/etcd/main.yaml
          type: File
      - name: data
        hostPath:
          path: /var/lib/etcd/main
          type: Directory
      - name: marker
        hostPath:
          path: /var/lib/etcd/main/member.json
          type: File
      - name: hosts
        hostPath:
          path: /etc/hosts
          type: File
  exclusive: kubelet.service
- path: /etc/kubernetes/manifests/kube-apiserver.yaml
  mode: "0600"
  content: |
    apiVersion: v1
    kind: Pod
    metadata:
      name: kube-apiserver
      namespace: kube-system
      labels:
        component: kube-apiserver
        tier: control-plane
      annotations:
        rekindle/inputs: "@inputs@"
    spec:
      hostNetwork: true
      priority: 2000001000
      priorityClassName: system-node-critical
      securityContext:
        seccompProfile:
          type: RuntimeDefault
      tolerations:
      - operator: Exists
      containers:
      - name: kube-apiserver
        image: "registry.k8s.io/kube-apiserver:v1.37.2"
        imagePullPolicy: IfNotPresent
        command:
        - kube-apiserver
        - "--advertise-address=127.0.0.10"
        - "--bind-address=0.0.0.0"
        - "--secure-port=6443"
        - "--allow-privileged=true"
        - "--authorization-mode=Node,RBAC"
        - "--enable-admission-plugins=NodeRestriction"
        - "--enable-aggregator-routing=true"
        - "--authentication-config=/etc/kubernetes/authentication.yaml"
        - "--client-ca-file=/etc/kubernetes/pki/ca.crt"
        - "--tls-cert-file=/etc/kubernetes/pki/apiserver.crt"
        - "--tls-private-key-file=/etc/kubernetes/pki/apiserver.key"
        - "--tls-min-version=VersionTLS12"
        - "--etcd-servers=http://127.0.0.10:2379"
        - "--etcd-servers-overrides=/events#http://127.0.0.10:2381"
        - "--kubelet-certificate-authority=/etc/kubernetes/pki/ca.crt"
        - "--kubelet-client-certificate=/etc/kubernetes/pki/apiserver-kubelet-client.crt"
        - "--kubelet-client-key=/etc/kubernetes/pki/apiserver-kubelet-client.key"
        - "--kubelet-preferred-address-types=InternalIP,Hostname,InternalDNS"
        - "--proxy-client-cert-file=/etc/kubernetes/pki/front-proxy-client.crt"
        - "--proxy-client-key-file=/etc/kubernetes/pki/front-proxy-client.key"
        - "--requestheader-allowed-names=front-proxy-client"
        - "--requestheader-client-ca-file=/etc/kubernetes/pki/front-proxy-ca.crt"
        - "--requestheader-extra-headers-prefix=X-Remote-Extra-"
        - "--requestheader-group-headers=X-Remote-Group"
        - "--requestheader-username-headers=X-Remote-User"
        - "--service-account-issuer=https://kubernetes.default.svc.cluster.local"
        - "--service-account-key-file=/etc/kubernetes/pki/sa.pub"
        - "--service-account-signing-key-file=/etc/kubernetes/pki/sa.key"
        - "--service-cluster-ip-range=100.64.0.0/13"
        - "--audit-policy-file=/etc/kubernetes/audit-policy.yaml"
        - "--audit-log-path=/var/log/kubernetes/audit.log"
        - "--audit-log-maxage=30"
        - "--audit-log-maxbackup=10"
        - "--audit-log-maxsize=100"
        - "--profiling=false"
        - "--shutdown-delay-duration=15s"
        - "--shutdown-watch-termination-grace-period=10s"
        - "--v=2"
        startupProbe:
          httpGet:
            host: "127.0.0.10"
            path: /livez
            port: 6443
            scheme: HTTPS
          initialDelaySeconds: 10
          periodSeconds: 10
          timeoutSeconds: 15
          failureThreshold: 24
        livenessProbe:
          httpGet:
            host: "127.0.0.10"
            path: /livez
            port: 6443
            scheme: HTTPS
          initialDelaySeconds: 10
          periodSeconds: 10
          timeoutSeconds: 15
          failureThreshold: 8
        readinessProbe:
          httpGet:
            host: "127.0.0.10"
            path: /readyz
            port: 6443
            scheme: HTTPS
          periodSeconds: 1
          timeoutSeconds: 15
          failureThreshold: 3
        resources:
          requests:
            cpu: 250m
        volumeMounts:
        - name: pki
          mountPath: /etc/kubernetes/pki
          readOnly: true
        - name: audit-policy
          mountPath: /etc/kubernetes/audit-policy.yaml
          readOnly: true
        - name: authentication
          mountPath: /etc/kubernetes/authentication.yaml
          readOnly: true
        - name: logs
          mountPath: /var/log/kubernetes
        - name: ssl-certs
          mountPath: /etc/ssl/certs
          readOnly: true
        - name: etc-pki
          mountPath: /etc/pki
          readOnly: true
        # Names of the agent, such as those of etcd on nodes of its own.
        - name: hosts
          mountPath: /etc/hosts
          readOnly: true
      volumes:
      - name: pki
        hostPath:
          path: /etc/kubernetes/pki
          type: Directory
      - name: audit-policy
        hostPath:
          path: /etc/kubernetes/audit-policy.yaml
          type: File
      - name: authentication
        hostPath:
          path: /etc/kubernetes/authentication.yaml
          type: File
      - name: logs
        hostPath:
          path: /var/log/kubernetes
          type: DirectoryOrCreate
      - name: ssl-certs
        hostPath:
          path: /etc/ssl/certs
          type: DirectoryOrCreate
      - name: etc-pki
        hostPath:
          path: /etc/pki
          type: DirectoryOrCreate
      - name: hosts
        hostPath:
          path: /etc/hosts
          type: File
  inputs:
  - /etc/kubernetes/audit-policy.yaml
  - /etc/kubernetes/authentication.yaml
  - /etc/kubernetes/pki/sa.key
  - /etc/kubernetes/pki/sa.pub
  exclusive: kubelet.service
- path: /etc/kubernetes/manifests/kube-controller-manager.yaml
  mode: "0600"
  content: |
    apiVersion: v1
    kind: Pod
    metadata:
      name: kube-controller-manager
      namespace: kube-system
      labels:
        component: kube-controller-manager
        tier: control-plane
      annotations:
        rekindle/inputs: "@inputs@"
    spec:
      hostNetwork: true
      priority: 2000001000
      priorityClassName: system-node-critical
      securityContext:
        seccompProfile:
          type: RuntimeDefault
      tolerations:
      - operator: Exists
      containers:
      - name: kube-controller-manager
        image: "registry.k8s.io/kube-controller-manager:v1.37.2"
        imagePullPolicy: IfNotPresent
        command:
        - kube-controller-manager
        - "--kubeconfig=/etc/kubernetes/controller-manager.conf"
        - "--authentication-kubeconfig=/etc/kubernetes/controller-manager.conf"
        - "--authorization-kubeconfig=/etc/kubernetes/controller-manager.conf"
        - "--bind-address=127.0.0.1"
        - "--client-ca-file=/etc/kubernetes/pki/ca.crt"
        - "--requestheader-client-ca-file=/etc/kubernetes/pki/front-proxy-ca.crt"
        - "--root-ca-file=/etc/kubernetes/pki/ca.crt"
        - "--cluster-signing-cert-file=/etc/kubernetes/pki/ca-signer.crt"
        - "--cluster-signing-key-file=/etc/kubernetes/pki/ca.key"
        - "--service-account-private-key-file=/etc/kubernetes/pki/sa.key"
        - "--use-service-account-credentials=true"
        - "--cluster-name=lab.example"
        - "--allocate-node-cidrs=true"
        - "--cluster-cidr=100.96.0.0/11"
        - "--service-cluster-ip-range=100.64.0.0/13"
        - "--leader-elect=true"
        - "--terminated-pod-gc-threshold=12500"
        - "--tls-min-version=VersionTLS12"
        - "--profiling=false"
        - "--v=2"
        startupProbe:
          httpGet:
            host: 127.0.0.1
            path: /healthz
            port: 10257
            scheme: HTTPS
          initialDelaySeconds: 10
          periodSeconds: 10
          timeoutSeconds: 15
          failureThreshold: 24
        livenessProbe:
          httpGet:
            host: 127.0.0.1
            path: /healthz
            port: 10257
            scheme: HTTPS
          initialDelaySeconds: 10
          periodSeconds: 10
          timeoutSeconds: 15
          failureThreshold: 8
        resources:
          requests:
            cpu: 200m
        volumeMounts:
        - name: kubeconfig
          mountPath: /etc/kubernetes/controller-manager.conf
          readOnly: true
        - name: pki
          mountPath: /etc/kubernetes/pki
          readOnly: true
        - name: ssl-certs
          mountPath: /etc/ssl/certs
          readOnly: true
        - name: etc-pki
          mountPath: /etc/pki
          readOnly: true
      volumes:
      - name: kubeconfig
        hostPath:
          path: /etc/kubernetes/controller-manager.conf
          type: File
      - name: pki
        hostPath:
          path: /etc/kubernetes/pki
          type: Directory
      - name: ssl-certs
        hostPath:
          path: /etc/ssl/certs
          type: DirectoryOrCreate
      - name: etc-pki
        hostPath:
          path: /etc/pki
          type: DirectoryOrCreate
  inputs:
  - /etc/kubernetes/controller-manager.conf
  - /etc/kubernetes/pki/ca.crt
  - /etc/kubernetes/pki/sa.key
  exclusive: kubelet.service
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
        - "--hostname-override=i-0a1b2c3d4e5f60718"
        - "--proxy-mode=iptables"
        - "--detect-local-mode=InterfaceNamePrefix"
        - "--pod-interface-name-prefix=veth"
        - "--v=2"
        livenessProbe:
          httpGet:
            host: "127.0.0.10"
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
- path: /etc/kubernetes/manifests/kube-scheduler.yaml
  mode: "0600"
  content: |
    apiVersion: v1
    kind: Pod
    metadata:
      name: kube-scheduler
      namespace: kube-system
      labels:
        component: kube-scheduler
        tier: control-plane
      annotations:
        rekindle/inputs: "@inputs@"
    spec:
      hostNetwork: true
      priority: 2000001000
      priorityClassName: system-node-critical
      securityContext:
        seccompProfile:
          type: RuntimeDefault
      tolerations:
      - operator: Exists
      containers:
      - name: kube-scheduler
        image: "registry.k8s.io/kube-scheduler:v1.37.2"
        imagePullPolicy: IfNotPresent
        command:
        - kube-scheduler
        - "--kubeconfig=/etc/kubernetes/scheduler.conf"
        - "--authentication-kubeconfig=/etc/kubernetes/scheduler.conf"
        - "--authorization-kubeconfig=/etc/kubernetes/scheduler.conf"
        - "--bind-address=127.0.0.1"
        - "--leader-elect=true"
        - "--tls-min-version=VersionTLS12"
        - "--profiling=false"
        - "--v=2"
        startupProbe:
          httpGet:
            host: 127.0.0.1
            path: /livez
            port: 10259
            scheme: HTTPS
          initialDelaySeconds: 10
          periodSeconds: 10
          timeoutSeconds: 15
          failureThreshold: 24
        livenessProbe:
          httpGet:
            host: 127.0.0.1
            path: /livez
            port: 10259
            scheme: HTTPS
          initialDelaySeconds: 10
          periodSeconds: 10
          timeoutSeconds: 15
          failureThreshold: 8
        readinessProbe:
          httpGet:
            host: 127.0.0.1
            path: /readyz
            port: 10259
            scheme: HTTPS
          periodSeconds: 1
          timeoutSeconds: 15
          failureThreshold: 3
        resources:
          requests:
            cpu: 100m
        volumeMounts:
        - name: kubeconfig
          mountPath: /etc/kubernetes/scheduler.conf
          readOnly: true
      volumes:
      - name: kubeconfig
        hostPath:
          path: /etc/kubernetes/scheduler.conf
          type: File
  inputs:
  - /etc/kubernetes/scheduler.conf
  exclusive: kubelet.service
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
- path: /etc/rekindle/addons/coredns/cluster-role-binding.yaml
  mode: "0644"
  content: |
    apiVersion: rbac.authorization.k8s.io/v1
    kind: ClusterRoleBinding
    metadata:
      name: system:coredns
    roleRef:
      apiGroup: rbac.authorization.k8s.io
      kind: ClusterRole
      name: system:coredns
    subjects:
    - kind: ServiceAccount
      name: coredns
      namespace: kube-system
- path: /etc/rekindle/addons/coredns/cluster-role.yaml
  mode: "0644"
  content: |
    apiVersion: rbac.authorization.k8s.io/v1
    kind: ClusterRole
    metadata:
      name: system:coredns
    rules:
    - apiGroups: [""]
      resources: [endpoints, namespaces, pods, services]
      verbs: [list, watch]
    - apiGroups: [discovery.k8s.io]
      resources: [endpointslices]
      verbs: [list, watch]
- path: /etc/rekindle/addons/coredns/config.yaml
  mode: "0644"
  content: |
    apiVersion: v1
    kind: ConfigMap
    metadata:
      name: coredns
      namespace: kube-system
    data:
      Corefile: |
        .:53 {
            errors
            health {
                lameduck 5s
            }
            ready
            hosts /run/rekindle/hosts internal.lab.example {
                ttl 5
                reload 2s
                no_reverse
                fallthrough
            }
            kubernetes cluster.local in-addr.arpa ip6.arpa {
                pods insecure
                fallthrough in-addr.arpa ip6.arpa
                ttl 30
            }
            prometheus :9153
            forward . /etc/resolv.conf {
                max_concurrent 1000
            }
            cache 30 {
                disable success cluster.local
                disable denial cluster.local
            }
            loop
            reload
            loadbalance
        }
- path: /etc/rekindle/addons/coredns/deployment.yaml
  mode: "0644"
  content: |
    apiVersion: apps/v1
    kind: Deployment
    metadata:
      name: coredns
      namespace: kube-system
      labels:
        k8s-app: kube-dns
    spec:
      replicas: 2
      strategy:
        type: RollingUpdate
        rollingUpdate:
          maxUnavailable: 1
      selector:
        matchLabels:
          k8s-app: kube-dns
      template:
        metadata:
          labels:
            k8s-app: kube-dns
        spec:
          priorityClassName: system-cluster-critical
          serviceAccountName: coredns
          dnsPolicy: Default    # the node's own resolver: it is where CoreDNS forwards to
          securityContext:
            seccompProfile:
              type: RuntimeDefault
          nodeSelector:
            kubernetes.io/os: linux
          tolerations:
          - key: CriticalAddonsOnly
            operator: Exists
          - key: node-role.kubernetes.io/control-plane
            effect: NoSchedule
          affinity:
            podAntiAffinity:
              preferredDuringSchedulingIgnoredDuringExecution:
              - weight: 100
                podAffinityTerm:
                  topologyKey: kubernetes.io/hostname
                  labelSelector:
                    matchLabels:
                      k8s-app: kube-dns
              - weight: 50
                podAffinityTerm:
                  topologyKey: topology.kubernetes.io/zone
                  labelSelector:
                    matchLabels:
                      k8s-app: kube-dns
          containers:
          - name: coredns
            image: "registry.k8s.io/coredns/coredns:v1.14.6"
            imagePullPolicy: IfNotPresent
            args: [-conf, /etc/coredns/Corefile]
            ports:
            - {name: dns, containerPort: 53, protocol: UDP}
            - {name: dns-tcp, containerPort: 53, protocol: TCP}
            - {name: metrics, containerPort: 9153, protocol: TCP}
            - {name: health, containerPort: 8080, protocol: TCP}
            - {name: ready, containerPort: 8181, protocol: TCP}
            startupProbe:
              httpGet:
                path: /health
                port: health
              periodSeconds: 1
              timeoutSeconds: 5
              failureThreshold: 60
            livenessProbe:
              httpGet:
                path: /health
                port: health
              timeoutSeconds: 5
              failureThreshold: 5
            readinessProbe:
              httpGet:
                path: /ready
                port: ready
              periodSeconds: 2
              timeoutSeconds: 2
            resources:
              requests:
                cpu: 100m
                memory: 70Mi
              limits:
                memory: 170Mi
            securityContext:
              allowPrivilegeEscalation: false
              readOnlyRootFilesystem: true
              capabilities:
                add: [NET_BIND_SERVICE]
                drop: [ALL]
            volumeMounts:
            - {name: config, mountPath: /etc/coredns, readOnly: true}
            - {name: rekindle, mountPath: /run/rekindle, readOnly: true}
          volumes:
          - name: config
            configMap:
              name: coredns
              items:
              - {key: Corefile, path: Corefile}
          - name: rekindle    # the directory: the agent replaces the file, and a mount of it would show the first one for ever
            hostPath:
              path: /run/rekindle
              type: DirectoryOrCreate
- path: /etc/rekindle/addons/coredns/disruption-budget.yaml
  mode: "0644"
  content: |
    apiVersion: policy/v1
    kind: PodDisruptionBudget
    metadata:
      name: coredns
      namespace: kube-system
    spec:
      maxUnavailable: 1
      selector:
        matchLabels:
          k8s-app: kube-dns
- path: /etc/rekindle/addons/coredns/service-account.yaml
  mode: "0644"
  content: |
    apiVersion: v1
    kind: ServiceAccount
    metadata:
      name: coredns
      namespace: kube-system
- path: /etc/rekindle/addons/coredns/service.yaml
  mode: "0644"
  content: |
    apiVersion: v1
    kind: Service
    metadata:
      name: kube-dns
      namespace: kube-system
      labels:
        k8s-app: kube-dns
        kubernetes.io/cluster-service: "true"
        kubernetes.io/name: CoreDNS
      annotations:
        prometheus.io/port: "9153"
        prometheus.io/scrape: "true"
    spec:
      clusterIP: "100.64.0.10"
      clusterIPs: ["100.64.0.10"]
      ipFamilyPolicy: SingleStack
      selector:
        k8s-app: kube-dns
      ports:
      - {name: dns, port: 53, protocol: UDP, targetPort: 53}
      - {name: dns-tcp, port: 53, protocol: TCP, targetPort: 53}
      - {name: metrics, port: 9153, protocol: TCP, targetPort: 9153}
- path: /etc/rekindle/addons/pod-networks/policy.yaml
  mode: "0644"
  content: |
    # The controller manager gives each Node its pod networks, and the masters sign them. NodeRestriction lets a kubelet choose its own.
    apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingAdmissionPolicy
    metadata:
      name: rekindle-pod-networks
    spec:
      failurePolicy: Fail
      matchConstraints:
        resourceRules:
        - {apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [nodes]}
      matchConditions:
      - name: by-a-node
        expression: '"system:nodes" in request.userInfo.groups'
      validations:
      - expression: 'object.?spec.?podCIDRs.orValue([]) == (oldObject == null ? [] : oldObject.?spec.?podCIDRs.orValue([]))'
        message: a node cannot choose its own pod networks
        reason: Forbidden
    ---
    apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingAdmissionPolicyBinding
    metadata:
      name: rekindle-pod-networks
    spec:
      policyName: rekindle-pod-networks
      validationActions: [Deny]
- path: /etc/rekindle/env
  mode: "0644"
  content: |
    # Written by rekindle. A shell can source it, and units can name it in EnvironmentFile=.
    API_ENDPOINT=https://api.internal.lab.example:6443
    AVAIL_ZONE=cn-north-1a
    CLUSTER=lab.example
    DNS_SUFFIX=amazonaws.com.cn
    ENVIRONMENT=
    ETCD_CLUSTERS=main,events
    ETCD_ENDPOINTS=http://127.0.0.10:2379
    ETCD_EVENTS_ENDPOINTS=http://127.0.0.10:2381
    ETCD_VERSION=3.6.16
    INSTANCE_ID=i-0a1b2c3d4e5f60718
    KUBERNETES_VERSION=1.37.2
    MASTER_IP=127.0.0.10
    NODE_IP=127.0.0.10
    NODE_NAME=i-0a1b2c3d4e5f60718
    PARTITION=aws-cn
    PRIVATE_IP=127.0.0.10
    PUBLIC_IP=
    REGION=cn-north-1
    ROLE=master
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
- path: /etc/systemd/system/cri-containerd-.scope.d/10-rekindle.conf
  mode: "0644"
  content: |
    # Written by rekindle. At a shutdown, systemd would end all containers at once. rekindle-shutdown.service does that once this master has
    # stepped aside. An ordering cannot replace this: runc waits for the stop job of each container that has exited.
    [Unit]
    DefaultDependencies=no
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
- path: /etc/systemd/system/kubepods-.slice.d/10-rekindle.conf
  mode: "0644"
  content: |
    # Written by rekindle. At a shutdown, systemd would end all containers at once. rekindle-shutdown.service does that once this master has
    # stepped aside. An ordering cannot replace this: runc waits for the stop job of each container that has exited.
    [Unit]
    DefaultDependencies=no
- path: /etc/systemd/system/kubepods.slice.d/10-rekindle.conf
  mode: "0644"
  content: |
    # Written by rekindle. At a shutdown, systemd would end all containers at once. rekindle-shutdown.service does that once this master has
    # stepped aside. An ordering cannot replace this: runc waits for the stop job of each container that has exited.
    [Unit]
    DefaultDependencies=no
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
- path: /etc/systemd/system/system.slice.d/10-rekindle.conf
  mode: "0644"
  content: |
    # Written by rekindle. Fetches, imports of images and backups run in this slice, and yield to etcd's pod. The kubelet gives pods a
    # processor weight of 39 for each core, so a busy master leaves this slice about one core at most.
    [Slice]
    CPUWeight=40
    IOWeight=40
- path: /var/lib/kubelet/config.yaml
  mode: "0600"
  content: |
    apiVersion: kubelet.config.k8s.io/v1beta1
    kind: KubeletConfiguration

    # Identity
    providerID: "aws:///cn-north-1a/i-0a1b2c3d4e5f60718"
    registerWithTaints:
    - key: "node-role.kubernetes.io/control-plane"
      effect: NoSchedule

    # Who may talk to it, and as whom it serves. The agent renews its certificates; the kubelet reads the files again and asks
    # the API server for none.
    address: "0.0.0.0"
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
    - "100.64.0.10"
    resolvConf: "/run/systemd/resolve/resolv.conf"
    maxPods: 110
    staticPodPath: /etc/kubernetes/manifests
    serializeImagePulls: false
    maxParallelImagePulls: 5
    crashLoopBackOff:
      maxContainerRestartPeriod: 10s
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
- path: /var/lib/kubelet/rekindle-flags.env
  mode: "0644"
  content: |
    # Written by rekindle. Change it with kubelet.extraArgs in the configuration.
    KUBELET_ARGS="--config=/var/lib/kubelet/config.yaml --config-dir=/etc/kubernetes/kubelet.conf.d --kubeconfig=/etc/kubernetes/kubelet.conf --cloud-provider=external --hostname-override=i-0a1b2c3d4e5f60718 --node-ip=127.0.0.10 --node-labels=topology.kubernetes.io/region=cn-north-1,topology.kubernetes.io/zone=cn-north-1a --image-credential-provider-config=/etc/kubernetes/image-credential-provider.yaml --image-credential-provider-bin-dir=/usr/local/libexec/rekindle/credential-providers --v=2"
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
  - /var/lib/rekindle/images/control-plane.tar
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
  - /var/lib/rekindle/images/control-plane.tar
  - /var/lib/rekindle/images/kube-proxy.tar.zst
  - /var/lib/rekindle/images/pause.tar
warnings:
- "no node can join: set join.iamRoles to the IAM roles of the nodes' instance profiles"
