# nfpm configuration for the deb and rpm packages. package/build.sh sets the variables and prepares the generated files.
name: rekindle
arch: ${ARCH}
platform: linux
version: ${VERSION}
version_schema: none
release: "1"
section: admin
priority: optional
maintainer: The rekindle authors <rekindle@rekindle.invalid>
description: |
  node agent of self-managed Kubernetes clusters on EC2
  Turns an instance with a few bytes of user-data into a working node of a
  Kubernetes cluster, and stays: it backs etcd up, keeps the node findable, and
  lets a node that an Auto Scaling group rebuilt take the place of its
  predecessor.
license: Apache-2.0

contents:
- {expand: true, src: "${STAGE}/rekindle", dst: /usr/bin/rekindle, file_info: {mode: 0755}}
- {src: systemd/rekindle.service, dst: /usr/lib/systemd/system/, packager: rpm}
- {src: systemd/rekindle-api.socket, dst: /usr/lib/systemd/system/, packager: rpm}
- {src: systemd/rekindle-ready.target, dst: /usr/lib/systemd/system/, packager: rpm}
- {src: systemd/rekindle-shutdown.service, dst: /usr/lib/systemd/system/, packager: rpm}
- {src: systemd/rekindle-readahead.service, dst: /usr/lib/systemd/system/, packager: rpm}
- {src: systemd/rekindle-guard.service, dst: /usr/lib/systemd/system/, packager: rpm}
- {src: systemd/rekindle-revert.service, dst: /usr/lib/systemd/system/, packager: rpm}
- {src: systemd/rekindle.service, dst: /lib/systemd/system/, packager: deb} # where Debian 12 looks for packaged units
- {src: systemd/rekindle-api.socket, dst: /lib/systemd/system/, packager: deb}
- {src: systemd/rekindle-ready.target, dst: /lib/systemd/system/, packager: deb}
- {src: systemd/rekindle-shutdown.service, dst: /lib/systemd/system/, packager: deb}
- {src: systemd/rekindle-readahead.service, dst: /lib/systemd/system/, packager: deb}
- {src: systemd/rekindle-guard.service, dst: /lib/systemd/system/, packager: deb}
- {src: systemd/rekindle-revert.service, dst: /lib/systemd/system/, packager: deb}
- {src: systemd/90-rekindle.preset, dst: /usr/lib/systemd/system-preset/90-rekindle.preset, packager: rpm}
- {src: systemd/rekindle.tmpfiles, dst: /usr/lib/tmpfiles.d/rekindle.conf}
- {expand: true, src: "${STAGE}/rekindle.bash", dst: /usr/share/bash-completion/completions/rekindle}
- {expand: true, src: "${STAGE}/rekindle.zsh", dst: /usr/share/zsh/vendor-completions/_rekindle, packager: deb}
- {expand: true, src: "${STAGE}/rekindle.zsh", dst: /usr/share/zsh/site-functions/_rekindle, packager: rpm}
- {expand: true, src: "${STAGE}/rekindle.fish", dst: /usr/share/fish/vendor_completions.d/rekindle.fish}
- {expand: true, src: "${STAGE}/man/*.8.gz", dst: /usr/share/man/man8/}
- {expand: true, src: "${STAGE}/copyright", dst: /usr/share/doc/rekindle/copyright, packager: deb}
- {src: LICENSE, dst: /usr/share/licenses/rekindle/LICENSE, type: license, packager: rpm}
- {expand: true, src: "${STAGE}/changelog.Debian.gz", dst: /usr/share/doc/rekindle/changelog.Debian.gz, packager: deb}
- {expand: true, src: "${STAGE}/lintian", dst: /usr/share/lintian/overrides/rekindle, packager: deb}
- {expand: true, src: "${STAGE}/docs/", dst: /usr/share/doc/rekindle/, type: tree}
- {dst: /etc/rekindle, type: dir, file_info: {mode: 0755}}

overrides:
  deb:
    depends: [systemd (>= 249), dbus]
    recommends: [ca-certificates, iptables] # the portmap CNI plugin calls iptables for pods with a hostPort
    scripts:
      postinstall: systemd/package/deb/postinst
      preremove: systemd/package/deb/prerm
      postremove: systemd/package/deb/postrm
  rpm:
    depends: [systemd >= 249, dbus]
    recommends: [ca-certificates, iptables-nft]
    scripts:
      postinstall: systemd/package/rpm/post
      preremove: systemd/package/rpm/preun
      postremove: systemd/package/rpm/postun

deb:
  compression: xz # Debian 12's lintian does not support zstd
rpm:
  summary: node agent of self-managed Kubernetes clusters on EC2
  group: System Environment/Daemons
