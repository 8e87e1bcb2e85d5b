clusterName: Legacy
region: eu-west-1
keyName: ops
kubernetesVersion: v1.15.11
apiEndpoints:
- {name: default, dnsName: legacy.example.com, loadBalancer: {hostedZone: {id: Z1}}}
controller: {count: 2, instanceType: m5.large}
worker:
  nodePools:
  - name: general
    instanceType: m5.xlarge
    autoScalingGroup: {minSize: 2, maxSize: 6}
    taints: [{key: dedicated, value: search, effect: NoSchedule}]
    customFiles: [{path: /etc/motd, permissions: 0644, content: "hello\n"}]
experimental: {awsNodeLabels: {enabled: true}}
