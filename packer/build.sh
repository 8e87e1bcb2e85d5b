#!/bin/sh
# build.sh STORE|DIR [PACKER-ARGUMENT...]: builds the AMI for the cluster in s3://BUCKET/CLUSTER, and prints its ID as the last line. A DIR must name
# that store in its own cluster.yaml. It takes the partition and the region from your AWS credentials, the Kubernetes version and
# node.eniPods from the store, and the rest from EC2.
#
#   ARCHITECTURE  x86_64 or arm64; bin/rekindle must be built for it    BASE_NAME  a pattern for the base AMI (Amazon Linux 2023)
#   BASE_OWNER    its owner (amazon)                                    INSTANCE_TYPE  the builder's (m6i.large or m7g.large)
#   TFVARS        a file that then has only Terraform's variable ami_id, such as ami.auto.tfvars
set -eu
store=${1:-} tfvars=${TFVARS:+$(cd "$(dirname "$TFVARS")" && pwd)/${TFVARS##*/}}
[ ! -f "$store/cluster.yaml" ] || store=$(sed -nE "s|^store: *[\"']?(s3://[^\"'#[:space:]]+).*|\1|p" "$store/cluster.yaml")
case $store in
s3://*/*) ;;
*) sed -n '2,8s/^# \{0,1\}//p' "$0" >&2 && exit 2 ;;
esac
store=${store%/} architecture=${ARCHITECTURE:-x86_64} owner=${BASE_OWNER:-amazon}
shift
cd "$(dirname "$0")/.."
fail() { echo "build.sh: $1" >&2 && exit 1; }

[ ! -s "$tfvars" ] || ! grep -qv '^ami_id *=' "$tfvars" || fail "$tfvars has more than ami_id, and would be overwritten: give TFVARS a file of its own"

case $architecture in
x86_64) type=${INSTANCE_TYPE:-m6i.large} machine=3e ;;
arm64) type=${INSTANCE_TYPE:-m7g.large} machine=b7 ;;
*) fail "ARCHITECTURE is x86_64 or arm64" ;;
esac
[ "$(od -An -tx1 -j18 -N1 bin/rekindle 2>/dev/null | tr -d ' ')" = $machine ] ||
  fail "bin/rekindle is not for Linux on $architecture: work in the release's archive for that platform, or run GOOS=linux GOARCH=$(echo "$architecture" | sed s/x86_64/amd64/) make build"

caller=$(aws sts get-caller-identity --query Arn --output text)
partition=$(echo "$caller" | cut -d: -f2)
region=$(aws ec2 describe-availability-zones --query 'AvailabilityZones[0].RegionName' --output text)

manifest=$(aws s3 cp "$store/manifest.json" -) || fail "$store has no publication: run rekindle publish"
settings=$(aws s3 cp "$store/cluster.yaml" -) || echo "build.sh: without cluster.yaml, give -var eni_pods=true if you need it" >&2

# The kubelet's path has the version. Around an upgrade the store has two: the one that cluster.yaml names counts, or else the newer.
kubelets=$(echo "$manifest" | grep -o 'kubernetes/v[-+0-9A-Za-z.]*/linux/' | cut -d/ -f2 | cut -c2- | tr - '~' | sort -uV | tr '~' -)
named=$(echo "$settings" | sed -nE "s/^[^#]*version[\"']? *: *[\"']?(1\.[-+0-9A-Za-z.]+).*/\1/p")
kubernetes=$({ echo "$kubelets" | grep -Fx "$named" || echo "$kubelets"; } | tail -n 1)
[ -n "$kubernetes" ] || fail "$store has no kubelet: run rekindle mirror, and publish again"

eni_pods=false
if echo "$settings" | grep -qiE "^[^#]*eniPods[\"']? *: *true"; then eni_pods=true; fi

# The module's `name` begins the names of its profiles and security groups, and may differ from the cluster's.
cluster=${store##*/}
group=$(aws ec2 describe-security-groups --output text --query 'SecurityGroups[0].GroupName' \
  --filters "Name=tag:rekindle:cluster,Values=$cluster" 'Name=group-name,Values=*-masters') || group=None
[ "$group" != None ] || group=$cluster-masters

# The examples' VPC tags a subnet for the builder. A later -var subnet_id wins.
subnet=$(aws ec2 describe-subnets --output text --query 'Subnets[0].SubnetId' --filters "Name=tag:rekindle:builder,Values=${group%-masters}") || subnet=None
[ "$subnet" = None ] || set -- -var "subnet_id=$subnet" "$@"

base=$(aws ec2 describe-images --owners "$owner" --output text --query 'sort_by(Images, &CreationDate)[-1].[RootDeviceName, Name]' \
  --filters "Name=name,Values=${BASE_NAME:-al2023-ami-2023.*-kernel-6.12-*}" "Name=architecture,Values=$architecture")
device=$(echo "$base" | cut -f1) name=$(echo "$base" | cut -f2)
[ "$device" != None ] || fail "$owner has no such AMI for $architecture in $region: check BASE_NAME and BASE_OWNER"

echo "building on $name, whose root device is $device; in cluster.yaml, node.eniPods is $eni_pods" >&2
packer init packer >&2 # it downloads only what is missing
packer build -only="rekindle.amazon-ebs.$partition" -var "version=$(release/version.sh)" \
  -var "kubernetes_version=$kubernetes" -var "store={\"$partition\"=\"$store\"}" -var "region={\"$partition\"=\"$region\"}" \
  -var "base_name=$name" -var "base_owners=[\"$owner\"]" -var "root_device_name=$device" -var "architecture=$architecture" \
  -var "instance_type=$type" -var "instance_profile=${group%-masters}-minion" -var "eni_pods=$eni_pods" "$@" packer >&2
ami=$(grep -o "$region:ami-[0-9a-f]*" out/image/manifest.json | tail -n 1 | cut -d: -f2)
[ -n "$ami" ] || fail "Packer has named no AMI in out/image/manifest.json"
echo "$ami"
[ -z "$tfvars" ] || echo "ami_id = \"$ami\"" >"$tfvars"
