description: What every node has, whatever it runs; its environment, kernel modules and kernel settings.
abstract: true

files:
- path: /etc/modules-load.d/rekindle.conf
  when: '{{ if .Modules }}true{{ end }}'
- path: /etc/rekindle/proxy.env
  mode: "0600" # the URL may have a password
  when: '{{ if .ProxyEnv }}true{{ end }}'
- path: /etc/rekindle/proxy-ca/ca.pem
  when: '{{ if .Config.Proxy.CA }}true{{ end }}'

units:
# Both are oneshots of the system: starting them again applies what changed.
- name: systemd-modules-load.service
  inputs: [/etc/modules-load.d/*.conf]
- name: systemd-sysctl.service
  inputs: [/etc/sysctl.d/*.conf]
