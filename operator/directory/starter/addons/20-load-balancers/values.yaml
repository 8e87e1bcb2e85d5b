clusterName: "%%CLUSTER%%"
vpcId: "%%VPC_ID%%" # pods cannot ask the metadata service

# On a master, no minion gets its credentials, and it outlives the minions that it has to deregister.
nodeSelector: {node-role.kubernetes.io/control-plane: ""}
tolerations: [{key: node-role.kubernetes.io/control-plane, effect: NoSchedule}]
replicaCount: 2 # without its webhook, no Ingress can be written

# Its role lacks the permissions for these, and closed networks lack their endpoints.
enableShield: false
enableWaf: false
enableWafv2: false

# Other Services, such as that of the cluster's DNS, must not wait for its webhook.
serviceMutatorWebhookConfig:
  matchConditions: [{name: load-balancers, expression: 'object.spec.type == "LoadBalancer"'}]
