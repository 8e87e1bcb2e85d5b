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

# CNI plugins own their routes, rules and MAC addresses. systemd-networkd would remove the first two when it restarts, and udev would
# change the third after the plugin has noted it.
mkdir -p /etc/systemd/networkd.conf.d /etc/systemd/network/99-default.link.d
printf '[Network]\nManageForeignRoutes=no\nManageForeignRoutingPolicyRules=no\n' >/etc/systemd/networkd.conf.d/80-rekindle.conf
printf '[Link]\nMACAddressPolicy=none\n' >/etc/systemd/network/99-default.link.d/80-rekindle.conf

# The agent loads softdog through this unit, which heeds the kernel package's blacklist. Ubuntu's lists softdog.
mkdir -p /etc/systemd/system/modprobe@softdog.service.d
printf '[Service]\nExecStart=\nExecStart=-/sbin/modprobe -q softdog\n' >/etc/systemd/system/modprobe@softdog.service.d/80-rekindle.conf

# amazon-ec2-net-utils and cloud-init would put the pods' addresses on the host, and take over the plugin's interfaces.
if [ "${ENI_PODS:-false}" = true ]; then
  mkdir -p /etc/udev/rules.d
  for rules in 99-vpc-policy-routes 90-cloud-init-hook-hotplug 10-cloud-init-hook-hotplug; do
    ln -sf /dev/null "/etc/udev/rules.d/$rules.rules"
  done
  # systemd-networkd would still configure every interface. Which one is the first is known only at boot, from the default route.
  cat >/etc/systemd/system/rekindle-other-interfaces.service <<'EOF'
[Unit]
Description=Leave all network interfaces but the first to the CNI plugin
Wants=network-online.target
After=network-online.target
Before=rekindle.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -ec 'set -- $$(ip -o route get 169.254.169.254 | sed -n "s/.* dev //p"); test -n "$$1"; mkdir -p /run/systemd/network; \
  printf "%%s\n" [Match] "Driver=ena ixgbevf vif" "Property=!INTERFACE=$$1" [Link] Unmanaged=yes >/run/systemd/network/01-rekindle.network; \
  networkctl reload'

[Install]
WantedBy=multi-user.target
EOF
  systemctl enable --quiet rekindle-other-interfaces.service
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
