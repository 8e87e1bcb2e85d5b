pki:
  seal: true
  keyAlgorithm: rsa-4096
  life: 10m
  authorityLife: 300000h
  names:
    - https://api.example.com:6443
    - api.example.com:6443
    - API.example.com
    - a.*.example.com
    - "*"
    - "[fd00::1]"
    - 10.0.0.256
    - 0.0.0.0
    - fe80::1%eth0
    - ""
    - fd00::1
    - fd00:0::1
    - api.example
    - api.example
  authorities:
    kubernets: {certificate: "s3:ca.crt", key: "s3:ca.key"}
    root: {key: "s3:root.key"}
    kubernetes: {certificate: "s3:ca.crt"}
    etcd: {key: "ssm:/etcd-key"}
    front-proxy: {certificate: "file:/etc/ca.pem", key: "file:/etc/ca.pem"}
    service-account: {certificate: "s3:sa.pub", key: "sa.key"}
