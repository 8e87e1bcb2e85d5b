controller:
  k8sTagClusterId: "%%CLUSTER%%" # its role may use only the volumes with this tag
  # On a master, no minion gets its credentials, and it outlives the minion whose volumes it has to move.
  nodeSelector: {node-role.kubernetes.io/control-plane: ""}
  tolerations: [{key: node-role.kubernetes.io/control-plane, effect: NoSchedule}]
  replicaCount: 1
  podDisruptionBudget: {enabled: false}

node:
  metadataSources: kubernetes # pods cannot ask the metadata service
  enableWindows: false

storageClasses:
- name: gp3
  annotations: {storageclass.kubernetes.io/is-default-class: "true"}
  parameters: {type: gp3, encrypted: "true"}
  volumeBindingMode: WaitForFirstConsumer
  allowVolumeExpansion: true
  reclaimPolicy: Retain # a volume outlives its claim, so `rekindle undelete` brings the data back too
