apiVersion: v1
kind: List
items:
- apiVersion: v1
  kind: Namespace
  metadata: {name: gadgets}
- apiVersion: v1
  kind: ConfigMap
  metadata:
    name: kept
    namespace: gadgets
    annotations: {rekindle/keep: "true"}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: gadgets}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers: [{name: web, image: "web:1"}]
