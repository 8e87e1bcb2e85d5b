#!/bin/sh
# check.sh [NEWER]: checks the formatting and validity of the templates with the installed Packer. Debian's version, 1.6.6, cannot parse all
# of them (see readable.sh). NEWER is the path of Packer 1.9.5, whose built-in Amazon plugin lacks only imds_support.
set -eu
newer=${1:-}
[ -z "$newer" ] || [ -x "$newer" ] || { echo "$newer is missing: run make deps-release" >&2; exit 1; }
cd "$(dirname "$0")"
export CHECKPOINT_DISABLE=1 AWS_EC2_METADATA_DISABLED=true
packer version
packer fmt -check -diff .
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/packer" "$work/bin" "$work/systemd" "$work/out/image/store"
./readable.sh "$work/packer"
ssh-keygen -q -t ed25519 -N '' -f "$work/out/image/id"
touch "$work/bin/rekindle" "$work/out/image/base.img"
cd "$work"
packer validate -var version=v1.2.3 -var kubernetes_version=1.37.2 packer

if [ -n "$newer" ]; then
  "$newer" validate -syntax-only "$OLDPWD"
  cp -r packer whole
  grep -v imds_support "$OLDPWD/amazon.pkr.hcl" >whole/amazon.pkr.hcl
  for architecture in x86_64 arm64; do
    "$newer" validate -var version=v1.2.3 -var kubernetes_version=1.37.2 -var architecture=$architecture whole >said 2>&1 ||
      { cat said >&2; exit 1; }
  done
  echo "$("$newer" version) takes the Amazon sources"
fi

# Invalid values must be rejected, each by the rule of its variable.
rejected() { # NAME=VALUE MESSAGE
  if packer validate -var version=v1 -var kubernetes_version=1.37.2 -var "$1" packer >said 2>&1 || ! grep -qF "$2" said; then
    echo "packer does not reject $1 with \"$2\":" >&2
    cat said >&2
    exit 1
  fi
}
rejected version=a/b 'The version has characters'
rejected kubernetes_version=v1.37.2 'Write the version like'
rejected architecture=mips 'Use x86_64 or arm64'
rejected accelerator=hvf 'Use kvm or tcg'
rejected ssh_interface=vpn 'Use public_ip, private_ip or session_manager'
rejected volume_size=4 'Less than 8 GiB'

# The manifest must be writable in a fresh clone. The build steps involved run without a machine.
mkdir clone
{
  echo 'source "null" "none" { communicator = "none" }'
  echo 'build {'
  echo 'sources = ["source.null.none"]'
  sed -n '/provisioner "shell-local"/,/^  }/p; /post-processor "manifest"/,/^  }/p' packer/build.pkr.hcl
  echo '}'
} >clone/manifest.pkr.hcl
(cd clone && packer build manifest.pkr.hcl >../build.log && [ -s out/image/manifest.json ]) || { cat build.log >&2; exit 1; }

# Check the settings that Packer 1.6.6 cannot parse: every AMI requires IMDSv2, at build time and afterwards.
cd - >/dev/null
amis=$(grep -c '^source "amazon-ebs"' amazon.pkr.hcl)
for setting in 'imds_support = "v2.0"' 'http_tokens                 = "required"' 'encrypted             = true' \
  'temporary_security_group_source_public_ip = length(var.ssh_from) == 0'; do
  [ "$(grep -cF "$setting" amazon.pkr.hcl)" = "$amis" ] || { echo "amazon.pkr.hcl: not every source has $setting" >&2; exit 1; }
done

# The image keeps the proxy, without its password.
sed -n "/^# Everyone who may launch/,/^fi/ { s|/etc/rekindle|$work|; p; }" provision.sh |
  PROXY_URL=http://alice:hunter2@proxy:3128 PROXY_BYPASS='*.corp,::1' PROXY_CA=$(printf 'one\ntwo' | base64) sh -eu
diff - "$work/20-proxy.yaml" <<'EOF'
proxy:
  url: 'http://proxy:3128'
  noProxy: ['*.corp','::1']
  ca: |
    one
    two
EOF

# Users select AMIs by these tags.
for tag in version kubernetes-version roles base; do
  grep -qF "\"rekindle:$tag\"" amazon.pkr.hcl || { echo "amazon.pkr.hcl: the tag rekindle:$tag is missing" >&2; exit 1; }
done
echo "packer: ok"
