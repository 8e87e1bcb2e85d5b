#!/bin/sh
# provision.sh: turns the machine or chroot that it runs in into an image. Packer runs it in the AMI and qemu builds, and test/machine/image runs it
# in a chroot. UPLOAD contains the `rekindle` binary, the `systemd` directory and, optionally, cluster.yaml.
#
#   ROLES   the image's roles: master,minion               FROM    the store, or a mirror: s3://BUCKET/PREFIX
#   UPLOAD  (/tmp/rekindle)                                REGION  the bucket's region, if it differs from the profile's
#   INSTALL (yes) install the packages that nodes need     IMPORT  (true) import container images into containerd's store
#   KEEP    a path to keep even though it looks like a leftover
#   ENI_PODS (false) a CNI plugin attaches network interfaces, and gives pods their addresses
#   PROXY_URL, PROXY_BYPASS (with commas), PROXY_CA (PEM in base64) the setting `proxy`, for this script and for the image's nodes
set -eu
: "${ROLES:?}" "${FROM:?}"
upload=${UPLOAD:-/tmp/rekindle}

# SSH comes up while cloud-init is still writing the package sources and its own state.
[ ! -d /run/cloud-init ] || timeout 10m cloud-init status --wait >/dev/null || true # it also fails on warnings

# Everyone who may launch the image can read it, so it gets no password.
if [ -n "${PROXY_URL:-}${PROXY_BYPASS:-}${PROXY_CA:-}" ]; then
  mkdir -p /etc/rekindle
  {
    echo 'proxy:'
    echo "  url: '$(echo "${PROXY_URL:-}" | sed 's|://.*@|://|')'"
    echo "  noProxy: [$(echo "${PROXY_BYPASS:-}" | sed "s/[^,][^,]*/'&'/g")]"
    [ -z "${PROXY_CA:-}" ] || { echo '  ca: |' && echo "$PROXY_CA" | base64 -d | sed 's/^/    /' && echo; }
  } >/etc/rekindle/20-proxy.yaml
fi
if [ -n "${PROXY_URL:-}" ]; then
  export http_proxy="$PROXY_URL" https_proxy="$PROXY_URL" no_proxy="${PROXY_BYPASS:+$PROXY_BYPASS,}localhost,169.254.169.254"
fi
if [ -n "${PROXY_CA:-}" ]; then
  export SSL_CERT_FILE="$upload/trusted.pem"
  { cat /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt 2>/dev/null || true; } >"$SSL_CERT_FILE" # a base has one of them
  echo "$PROXY_CA" | base64 -d >>"$SSL_CERT_FILE"
fi

# Install any missing tools that the kubelet and kube-proxy call.
if [ "${INSTALL:-yes}" = yes ]; then
  for tool in iptables conntrack ethtool socat; do
    command -v "$tool" >/dev/null || missing="${missing:-} $tool"
  done
  if [ -n "${missing:-}" ] && command -v apt-get >/dev/null; then
    trust=${PROXY_CA:+-o Acquire::https::CaInfo=$SSL_CERT_FILE}
    apt-get update -qq $trust
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $trust $missing >/dev/null
  elif [ -n "${missing:-}" ]; then
    dnf install -y -q ${PROXY_CA:+--setopt=sslcacert=$SSL_CERT_FILE} $(echo "$missing" | sed 's/conntrack/conntrack-tools/; s/iptables/iptables-nft/')
  fi
fi

# With this module, containerd gets a domain of its own, and its pods run unconfined.
if [ "${INSTALL:-yes}" = yes ] && command -v dnf >/dev/null && [ "$(getenforce 2>/dev/null)" = Enforcing ]; then
  rpm -q container-selinux >/dev/null || dnf install -y -q ${PROXY_CA:+--setopt=sslcacert=$SSL_CERT_FILE} container-selinux
fi

# The role then leaves further interfaces to the CNI plugin, as it does for node.eniPods.
if [ "${ENI_PODS:-false}" = true ]; then
  mkdir -p /etc/rekindle
  echo 'env: {ENI_PODS: "true"}' >/etc/rekindle/20-eni-pods.yaml
fi

# Stop services that would, at shutdown, recreate files that bake removes.
if [ -d /run/systemd/system ]; then
  systemctl stop systemd-random-seed.service rsyslog.service '*amazon-ssm-agent.service' 2>/dev/null || true # some may not be installed
  journalctl --relinquish-var
fi

set -- --role "$ROLES" --from "$FROM" --units "$upload/systemd" --import="${IMPORT:-true}"
[ -z "${REGION:-}" ] || set -- "$@" --region "$REGION"
[ -z "${KEEP:-}" ] || set -- "$@" --keep "$KEEP"
[ ! -f "$upload/cluster.yaml" ] || set -- "$@" --config "$upload/cluster.yaml"
chmod 0755 "$upload/rekindle"
"$upload/rekindle" bake "$@"
# The final check uses the binary installed in the image, without this script's inputs.
rekindle bake --check ${KEEP:+--keep "$KEEP"}
sync
