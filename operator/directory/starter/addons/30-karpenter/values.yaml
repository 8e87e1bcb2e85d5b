settings:
  clusterName: "%%CLUSTER%%"
  clusterEndpoint: "%%API_ENDPOINT%%" # without one, it asks EKS
  isolatedVPC: true                   # it uses its built-in prices, and does not call IAM
  featureGates: {nodeRepair: true}    # the masters replace only instances of Auto Scaling groups

# On a master, no minion gets its credentials, and it needs no pool of its own.
nodeSelector: {node-role.kubernetes.io/control-plane: ""}
tolerations: [{key: node-role.kubernetes.io/control-plane, effect: NoSchedule}]
replicas: 1
