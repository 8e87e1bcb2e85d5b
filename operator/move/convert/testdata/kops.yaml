apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata:
  name: shop.k8s.local
spec:
  api: {loadBalancer: {class: Network, type: Internal}}
  additionalSans: [api.shop.example.com]
  authentication:
    aws:
      identityMappings: [{arn: "arn:aws:iam::123456789012:role/admins", username: admin, groups: ["system:masters"]}]
  authorization: {rbac: {}}
  cloudLabels: {team: shop, cost/centre: "7"}
  cloudProvider: aws
  configBase: s3://kops-state/shop.k8s.local
  containerd:
    registryMirrors: {docker.io: ["https://mirror.example.com"]}
  encryptionConfig: true
  etcdClusters:
  - {name: main, version: 3.6.12, cpuRequest: 200m, manager: {backupRetentionDays: 365}, etcdMembers: [{name: a, instanceGroup: control-plane-a}]}
  - {name: events, etcdMembers: [{name: a, instanceGroup: control-plane-a}]}
  - {name: cilium, etcdMembers: [{name: a, instanceGroup: control-plane-a}]}
  fileAssets:
  - {name: audit, path: /srv/kubernetes/audit.yaml, roles: [ControlPlane], content: "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}\n"}
  hooks:
  - {name: tune, before: [kubelet.service], manifest: "Type=oneshot\nExecStart=/bin/true"}
  kubeAPIServer:
    auditPolicyFile: /srv/kubernetes/audit.yaml
    enableAdmissionPlugins: [NodeRestriction, AlwaysPullImages]
    allowPrivileged: true
    bindAddress: 0.0.0.0
    image: registry.k8s.io/kube-apiserver:v1.35.2
    maxRequestsInflight: many
    oidcIssuerURL: https://login.example.com
    oidcClientID: shop
  kubelet: {maxPods: 60, evictionHard: "memory.available<200Mi,nodefs.available<10%", anonymousAuth: false, shutdownGracePeriod: 0s,
    shutdownGracePeriodCriticalPods: 0s, resolvConf: /etc/resolv.conf, cgroupDriver: systemd}
  nodeTerminationHandler: {enabled: true, enableRebalanceDraining: true, taintNode: false}
  kubernetesApiAccess: [10.0.0.0/8]
  kubernetesVersion: v1.35.2
  networkID: vpc-0a
  networking: {cilium: {enableNodePort: true, ipam: eni}}
  nonMasqueradeCIDR: 100.64.0.0/10
  subnets:
  - {name: a, id: subnet-0a, type: Private, zone: eu-central-1a}
  - {name: utility-a, id: subnet-0b, type: Utility, zone: eu-central-1a}
  sysctlParameters: [fs.inotify.max_user_watches = 524288]
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: control-plane-a}
spec: {role: Master, machineType: m5.large, minSize: 1, maxSize: 1, subnets: [a]}
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: Batch_Nodes}
spec:
  role: Node
  minSize: 0
  maxSize: 20
  subnets: [a]
  rootVolumeSize: 128
  mixedInstancesPolicy: {instances: [m5.xlarge, r5.xlarge], onDemandBase: 1, onDemandAboveBase: 20}
  maxPrice: "0.2"
  nodeLabels: {example.com/pool: batch}
  taints: ["example.com/batch=true:NoSchedule"]
  kubelet: {maxPods: 30}
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: edge}
spec:
  role: Node
  manager: CloudGroup
  machineType: m5.large
  maxSize: 5
  autoscale: no
  subnets: [utility-a]
  rootVolumeType: gp3
  rootVolumeIops: 4000
  rootVolumeThroughput: 250
  detailedInstanceMonitoring: true
  instanceMetadata: {httpTokens: required}
  hooks: [{name: tune, disabled: true}, {manifest: ExecStart=/bin/true}]
