apiVersion: v1
kind: List
items:
- apiVersion: v1
  kind: ConfigMap
  metadata: {name: kubeadm-config, namespace: kube-system}
  data:
    ClusterConfiguration: |
      apiVersion: kubeadm.k8s.io/v1beta4
      kind: ClusterConfiguration
      clusterName: kubernetes
      controlPlaneEndpoint: api.example.com
      kubernetesVersion: v1.32.4
      etcd: {local: {dataDir: /var/lib/etcd, imageTag: 3.5.21-0, extraArgs: [{name: heartbeat-interval, value: "200"}]}}
      networking: {dnsDomain: cluster.local, podSubnet: 192.168.0.0/16, serviceSubnet: 10.96.0.0/12}
      apiServer:
        certSANs: [10.0.0.7]
        extraArgs:
        - {name: service-account-issuer, value: "https://new.example.com"}
        - {name: service-account-issuer, value: "https://old.example.com"}
        - {name: encryption-provider-config, value: /etc/kubernetes/enc.yaml}
        - {name: cloud-provider, value: external}
        - {name: client-ca-file, value: /etc/kubernetes/pki/ca.crt}
        - {name: tls-sni-cert-key, value: "/etc/sni/a.crt,/etc/sni/a.key"}
        - {name: token-auth-file, value: /etc/kubernetes/tokens.csv}
- apiVersion: v1
  kind: ConfigMap
  metadata: {name: kubelet-config, namespace: kube-system}
  data:
    kubelet: |
      apiVersion: kubelet.config.k8s.io/v1beta1
      kind: KubeletConfiguration
      authentication: {anonymous: {enabled: false}, webhook: {cacheTTL: 0s, enabled: true}}
      containerRuntimeEndpoint: ""
      cgroupDriver: systemd
      clusterDNS: [10.96.0.10]
      maxPods: 200
      syncFrequency: 0s
