cluster: prod.example
role: etcd
node: i-0a1b2c3d4e5f60718
dirs:
- path: /etc/etcd
  mode: "0755"
- path: /etc/kubernetes
  mode: "0755"
- path: /etc/kubernetes/pki
  mode: "0755"
- path: /etc/kubernetes/pki/etcd
  mode: "0755"
- path: /var/lib/etcd
  mode: "0700"
assets:
- object: etcd-release/v3.6.16/linux/amd64/etcd
  sha256: 839d19a86f86c686e550b1d15066770b15ec3e94bc5da6cb9e599d9ff207e30f
  path: /usr/local/bin/etcd
  mode: "0755"
- object: etcd-release/v3.6.16/linux/amd64/etcdctl
  sha256: 5dbc16c1fa96f877a7b66a9938b01947b2fca9927242d1490bc258fd5a96209f
  path: /usr/local/bin/etcdctl
  mode: "0755"
- object: etcd-release/v3.6.16/linux/amd64/etcdutl
  sha256: 36b75646dbaa21cbf1506d3e074f55ec3e6e1d3fa0973d3463f205db61745406
  path: /usr/local/bin/etcdutl
  mode: "0755"
authorities:
- name: etcd
  path: /etc/kubernetes/pki/etcd/ca.crt
  key: /etc/kubernetes/pki/etcd/ca.key
certs:
- path: /etc/kubernetes/pki/etcd/healthcheck-client.crt
  key: /etc/kubernetes/pki/etcd/healthcheck-client.key
  authority: etcd
  commonName: kube-etcd-healthcheck-client
  usages:
  - client
  life: 720h0m0s
- path: /etc/kubernetes/pki/etcd/peer.crt
  key: /etc/kubernetes/pki/etcd/peer.key
  authority: etcd
  commonName: i-0a1b2c3d4e5f60718
  names:
  - i-0a1b2c3d4e5f60718.main.etcd.internal.prod.example
  - "*.main.etcd.internal.prod.example"
  - i-0a1b2c3d4e5f60718.events.etcd.internal.prod.example
  - "*.events.etcd.internal.prod.example"
  - etcd-a.prod.example
  - etcd-b.prod.example
  - i-0a1b2c3d4e5f60718
  - ip-10-0-1-17.ec2.internal
  - localhost
  - 10.0.1.17
  - 127.0.0.1
  - ::1
  usages:
  - server
  - client
  life: 720h0m0s
- path: /etc/kubernetes/pki/etcd/server.crt
  key: /etc/kubernetes/pki/etcd/server.key
  authority: etcd
  commonName: i-0a1b2c3d4e5f60718
  names:
  - i-0a1b2c3d4e5f60718.main.etcd.internal.prod.example
  - "*.main.etcd.internal.prod.example"
  - i-0a1b2c3d4e5f60718.events.etcd.internal.prod.example
  - "*.events.etcd.internal.prod.example"
  - etcd-a.prod.example
  - etcd-b.prod.example
  - i-0a1b2c3d4e5f60718
  - ip-10-0-1-17.ec2.internal
  - localhost
  - 10.0.1.17
  - 127.0.0.1
  - ::1
  usages:
  - server
  - client
  life: 720h0m0s
etcd:
- name: main
  member: i-0a1b2c3d4e5f60718
  dataDir: /var/lib/etcd/main
  configPath: /etc/etcd/main.yaml
  version: 3.6.16
  peerURL: https://i-0a1b2c3d4e5f60718.main.etcd.internal.prod.example:2380
  clientURL: https://i-0a1b2c3d4e5f60718.main.etcd.internal.prod.example:2379
  domain: main.etcd.internal.prod.example
  address: 10.0.1.17
  scheme: https
  clientPort: 2379
  peerPort: 2380
  clientCert: /etc/kubernetes/pki/etcd/healthcheck-client.crt
  clientKey: /etc/kubernetes/pki/etcd/healthcheck-client.key
  trustedCA: /etc/kubernetes/pki/etcd/ca.crt
  base:
    client-transport-security:
      cert-file: /etc/kubernetes/pki/etcd/server.crt
      client-cert-auth: true
      key-file: /etc/kubernetes/pki/etcd/server.key
      trusted-ca-file: /etc/kubernetes/pki/etcd/ca.crt
    feature-gates: InitialCorruptCheck=true
    listen-client-urls: https://10.0.1.17:2379,https://127.0.0.1:2379
    listen-metrics-urls: http://127.0.0.1:2391
    listen-peer-urls: https://10.0.1.17:2380
    log-level: info
    logger: zap
    peer-transport-security:
      cert-file: /etc/kubernetes/pki/etcd/peer.crt
      client-cert-auth: true
      key-file: /etc/kubernetes/pki/etcd/peer.key
      trusted-ca-file: /etc/kubernetes/pki/etcd/ca.crt
    quota-backend-bytes: 8589934592
    tls-min-version: TLS1.2
    watch-progress-notify-interval: 5000000000
  unit: etcd-main.service
- name: events
  member: i-0a1b2c3d4e5f60718
  dataDir: /var/lib/etcd/events
  configPath: /etc/etcd/events.yaml
  version: 3.6.16
  peerURL: https://i-0a1b2c3d4e5f60718.events.etcd.internal.prod.example:2382
  clientURL: https://i-0a1b2c3d4e5f60718.events.etcd.internal.prod.example:2381
  domain: events.etcd.internal.prod.example
  address: 10.0.1.17
  scheme: https
  clientPort: 2381
  peerPort: 2382
  clientCert: /etc/kubernetes/pki/etcd/healthcheck-client.crt
  clientKey: /etc/kubernetes/pki/etcd/healthcheck-client.key
  trustedCA: /etc/kubernetes/pki/etcd/ca.crt
  base:
    client-transport-security:
      cert-file: /etc/kubernetes/pki/etcd/server.crt
      client-cert-auth: true
      key-file: /etc/kubernetes/pki/etcd/server.key
      trusted-ca-file: /etc/kubernetes/pki/etcd/ca.crt
    feature-gates: InitialCorruptCheck=true
    listen-client-urls: https://10.0.1.17:2381,https://127.0.0.1:2381
    listen-metrics-urls: http://127.0.0.1:2392
    listen-peer-urls: https://10.0.1.17:2382
    log-level: info
    logger: zap
    peer-transport-security:
      cert-file: /etc/kubernetes/pki/etcd/peer.crt
      client-cert-auth: true
      key-file: /etc/kubernetes/pki/etcd/peer.key
      trusted-ca-file: /etc/kubernetes/pki/etcd/ca.crt
    quota-backend-bytes: 8589934592
    tls-min-version: TLS1.2
    watch-progress-notify-interval: 5000000000
  unit: etcd-events.service
files:
- path: /etc/rekindle/env
  mode: "0644"
  content: |
    # Written by rekindle. A shell can source it, and units can name it in EnvironmentFile=.
    API_ENDPOINT=https://api.internal.prod.example:6443
    AVAIL_ZONE=us-east-1a
    CLUSTER=prod.example
    DNS_SUFFIX=amazonaws.com
    ENVIRONMENT=
    ETCD_CLUSTERS=main,events
    ETCD_ENDPOINTS=https://etcd-a.prod.example:2379,https://etcd-b.prod.example:2379,https://10.0.1.19:2379
    ETCD_EVENTS_ENDPOINTS=https://etcd-a.prod.example:2381,https://etcd-b.prod.example:2381,https://10.0.1.19:2381
    ETCD_VERSION=3.6.16
    INSTANCE_ID=i-0a1b2c3d4e5f60718
    KUBERNETES_VERSION=1.37.2
    MASTER_IP=
    NODE_IP=10.0.1.17
    NODE_NAME=i-0a1b2c3d4e5f60718
    PARTITION=aws
    PRIVATE_IP=10.0.1.17
    PUBLIC_IP=
    REGION=us-east-1
    ROLE=etcd
    ZONE_ID=
- path: /etc/rekindle/services.env
  mode: "0644"
  content: |
    # Written by rekindle: the configuration's env, for the services that the agent starts (a proxy, for instance).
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
    kernel.panic = 10
    kernel.panic_on_oops = 1
- path: /etc/systemd/system/etcd-events.service
  mode: "0644"
  content: |
    [Unit]
    Description=etcd, member of events
    Documentation=https://etcd.io
    Wants=network-online.target
    After=network-online.target
    StartLimitIntervalSec=0
    # The agent marks the data before it starts etcd. On a disk that is empty nobody else does.
    ConditionPathExists=/var/lib/etcd/events/member.json
    X-Rekindle-Config=947c3bcb0aab627d

    [Service]
    Type=notify
    ExecStart=/usr/local/bin/etcd --config-file=/etc/etcd/events.yaml
    Restart=always
    RestartSec=5
    # etcd is ready when it has a leader, which takes as long as the other members do; the agent has the deadline.
    TimeoutStartSec=infinity
    LimitNOFILE=65536
    OOMScoreAdjust=-999
    CPUWeight=1000
    IOWeight=1000
    IOSchedulingClass=best-effort
    IOSchedulingPriority=0
    # It runs as root, as in the pod, because what it may touch is restored and replaced by the agent; but it can do
    # nothing else.
    CapabilityBoundingSet=
    NoNewPrivileges=true
    PrivateDevices=true
    PrivateTmp=true
    ProtectHome=true
    ProtectSystem=strict
    ReadWritePaths=/var/lib/etcd
    RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX

    [Install]
    WantedBy=multi-user.target
- path: /etc/systemd/system/etcd-main.service
  mode: "0644"
  content: |
    [Unit]
    Description=etcd, member of main
    Documentation=https://etcd.io
    Wants=network-online.target
    After=network-online.target
    StartLimitIntervalSec=0
    # The agent marks the data before it starts etcd. On a disk that is empty nobody else does.
    ConditionPathExists=/var/lib/etcd/main/member.json
    X-Rekindle-Config=bd710081ee184fe9

    [Service]
    Type=notify
    ExecStart=/usr/local/bin/etcd --config-file=/etc/etcd/main.yaml
    Restart=always
    RestartSec=5
    # etcd is ready when it has a leader, which takes as long as the other members do; the agent has the deadline.
    TimeoutStartSec=infinity
    LimitNOFILE=65536
    OOMScoreAdjust=-999
    CPUWeight=1000
    IOWeight=1000
    IOSchedulingClass=best-effort
    IOSchedulingPriority=0
    # It runs as root, as in the pod, because what it may touch is restored and replaced by the agent; but it can do
    # nothing else.
    CapabilityBoundingSet=
    NoNewPrivileges=true
    PrivateDevices=true
    PrivateTmp=true
    ProtectHome=true
    ProtectSystem=strict
    ReadWritePaths=/var/lib/etcd
    RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX

    [Install]
    WantedBy=multi-user.target
- path: /etc/systemd/system/modprobe@softdog.service.d/80-rekindle.conf
  mode: "0644"
  content: |
    # Written by rekindle. The agent loads softdog through this unit, which would heed the kernel package's blacklist. Ubuntu's lists softdog.
    [Service]
    ExecStart=
    ExecStart=-/sbin/modprobe -q softdog
units:
- name: systemd-modules-load.service
  state: started
- name: systemd-sysctl.service
  state: started
  inputs:
  - /etc/sysctl.d/90-rekindle.conf
  - /etc/sysctl.d/zz-rekindle-planned.conf
- name: etcd-main.service
  state: started
  inputs:
  - /etc/kubernetes/pki/etcd/ca.crt
  - /etc/systemd/system/etcd-main.service
  - /usr/local/bin/etcd
  exclusive: true
- name: etcd-events.service
  state: started
  inputs:
  - /etc/kubernetes/pki/etcd/ca.crt
  - /etc/systemd/system/etcd-events.service
  - /usr/local/bin/etcd
  exclusive: true
