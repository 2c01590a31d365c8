# The Debian and RPM packages, as `make deb` and `make rpm` build them with nfpm.
name: headroom
arch: ${ARCH}
version: ${VERSION}
version_schema: none
release: "1"
section: admin
priority: optional
maintainer: headroom maintainers
description: |
  predictive load balancing for KVM and Xen virtual machines
  headroom is an agent on every hypervisor. It samples its VMs with eBPF,
  forecasts their demand, and migrates a VM to another host before the host
  is overloaded. The hosts negotiate with each other; there is no central
  scheduler. Without a cluster the agent observes and advises.
license: Apache-2.0
depends:
  - libc6 (>= 2.34)
  - systemd
recommends:
  - libvirt-daemon-system | incus-base | incus | pve-manager
  - qemu-utils | pve-qemu-kvm # libvirt creates qcow2 images with it
deb:
  breaks:
    - libvirt0 (<< 8.0)
overrides:
  deb:
    scripts:
      preinstall: packaging/deb/preinst
      postinstall: packaging/deb/postinst
      preremove: packaging/deb/prerm
      postremove: packaging/deb/postrm
  rpm:
    scripts:
      postinstall: packaging/rpm/postinst
      preremove: packaging/rpm/prerm
    depends:
      - glibc >= 2.34
      - systemd
    recommends:
      - (libvirt-daemon-kvm or incus)
      - qemu-img
    conflicts:
      - libvirt-libs < 8.0
contents:
  - src: dist/package/headroom
    dst: /usr/bin/headroom
    file_info: {mode: 0755}
  - src: dist/package/packaging/headroom.service
    dst: /usr/lib/systemd/system/headroom.service
  - src: dist/package/packaging/headroom-ui.service
    dst: /usr/lib/systemd/system/headroom-ui.service
  - src: dist/package/packaging/web.yml
    dst: /usr/share/headroom/web.yml
  - src: dist/package/packaging/headroom-sleep.path
    dst: /usr/lib/systemd/system/headroom-sleep.path
  - src: dist/package/packaging/headroom-sleep.service
    dst: /usr/lib/systemd/system/headroom-sleep.service
  - src: dist/package/packaging/headroom-awake.service
    dst: /usr/lib/systemd/system/headroom-awake.service
  - src: dist/package/packaging/headroom-renew@.service
    dst: /usr/lib/systemd/system/headroom-renew@.service
  - src: dist/package/packaging/headroom-renew@.timer
    dst: /usr/lib/systemd/system/headroom-renew@.timer
  - src: dist/package/packaging/headroom-generator
    dst: /usr/lib/systemd/system-generators/headroom-generator
    file_info: {mode: 0755}
  - src: dist/package/packaging/headroom.sysusers
    dst: /usr/lib/sysusers.d/headroom.conf
  - src: dist/package/packaging/headroom.toml
    dst: /usr/share/headroom/headroom.toml # Debian's postinst copies it
  - src: dist/package/packaging/headroom.toml
    dst: /etc/headroom/headroom.toml
    type: config|noreplace
    file_info: {mode: 0640} # postinst sets the group, which does not exist before
    packager: rpm
  - src: dist/package/packaging/headroom.cil
    dst: /usr/share/selinux/packages/headroom.cil
    packager: rpm
  - src: dist/package/packaging/firewalld.xml
    dst: /usr/lib/firewalld/services/headroom.xml
  - src: dist/package/packaging/monitoring/rules.yml
    dst: /usr/share/headroom/rules.yml
  - src: dist/package/packaging/monitoring/dashboard.json
    dst: /usr/share/headroom/dashboard.json
  - src: dist/package/packaging/handlers/notify-mail
    dst: /usr/share/headroom/notify-mail
    file_info: {mode: 0755}
  - src: dist/package/packaging/handlers/notify-webhook
    dst: /usr/share/headroom/notify-webhook
    file_info: {mode: 0755}
  - src: dist/package/man/
    dst: /usr/share/man/man1/
    type: tree
  - src: dist/package/completion/headroom.bash
    dst: /usr/share/bash-completion/completions/headroom
  - src: dist/package/completion/_headroom
    dst: /usr/share/zsh/vendor-completions/_headroom
    packager: deb
  - src: dist/package/completion/_headroom
    dst: /usr/share/zsh/site-functions/_headroom
    packager: rpm
  - src: dist/package/changelog.gz
    dst: /usr/share/doc/headroom/changelog.gz
  - src: dist/package/changelog.Debian.gz
    dst: /usr/share/doc/headroom/changelog.Debian.gz
    packager: deb
  - src: dist/package/doc/
    dst: /usr/share/doc/headroom/
    type: tree
  - src: dist/package/packaging/copyright
    dst: /usr/share/doc/headroom/copyright
