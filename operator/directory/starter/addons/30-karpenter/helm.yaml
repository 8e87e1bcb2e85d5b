repository: oci://public.ecr.aws/karpenter
chart: karpenter
version: 1.15.0
name: karpenter
namespace: kube-system
