repository: https://kubernetes-sigs.github.io/aws-ebs-csi-driver
chart: aws-ebs-csi-driver
version: 2.68.1
name: aws-ebs-csi-driver
namespace: kube-system
