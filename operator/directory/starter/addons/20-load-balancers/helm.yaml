repository: https://aws.github.io/eks-charts
chart: aws-load-balancer-controller
version: 3.8.0
name: aws-load-balancer-controller
namespace: kube-system
