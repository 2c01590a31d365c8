#!/bin/bash
# image.sh RELEASE: build a whole Debian hypervisor in the current directory: RELEASE.raw is
# its disk, RELEASE.vmlinuz and RELEASE.initrd start it, and qemu/ holds a QEMU that can
# run it. Everything comes from this machine's Debian mirror. If RELEASE ends in -xen, the
# machine is Domain-0 of RELEASE.xen. If it ends in -incus, it has Incus and no libvirt, and
# with -incus7 that is the one of the backports. With -selinux it has SELinux instead of AppArmor.
# With -backports it has the kernel of the backports.
# Plain trixie also has NFS, thin LVM and Open vSwitch, whose services a test has to start.
set -euo pipefail
release=$1
suite=${release%-*}
root=$PWD/$release.root
sources=/etc/apt/sources.list.d/debian.sources
export DEBIAN_FRONTEND=noninteractive LC_ALL=C.UTF-8

# An aborted build may have left mounts.
awk -v root="$root/" 'index($2, root) == 1 {print $2}' /proc/mounts | sort -r | xargs -r umount -l
rm -rf --one-file-system "$root"

# The images of several releases are built at the same time, and share the key and QEMU.
exec 9>.shared.lock
flock 9
[ -f key ] || ssh-keygen -q -t ed25519 -N '' -C machines -f key

# QEMU 7.2 of Debian 12 mixes up the registers of the two levels when a nested guest runs.
# QEMU 10 of its backports does not. It is unpacked, not installed.
if [ ! -d qemu ]; then
  rm -rf qemu.tmp
  mkdir -p qemu.tmp/lists/partial
  sed '/^$/,$d; s/^Suites:.*/Suites: bookworm-backports/' $sources >backports.sources
  apt=(apt-get -qq -o Dir::Etc::sourcelist="$PWD/backports.sources" -o Dir::Etc::sourceparts=-
    -o Dir::State::lists="$PWD/qemu.tmp/lists" -o APT::Sandbox::User=root)
  "${apt[@]}" update
  (cd qemu.tmp && "${apt[@]}" download qemu-system-{x86,common,data} seabios)
  for deb in qemu.tmp/*.deb; do dpkg-deb -x "$deb" qemu.tmp; done
  rm -rf qemu.tmp/*.deb qemu.tmp/lists
  mv qemu.tmp qemu
fi
exec 9>&-

packages=systemd-sysv,udev,dbus,kmod,procps,iproute2,iputils-ping,openssh-server,less
packages+=,apparmor,apparmor-utils,man-db,bash-completion
packages+=,dnsmasq-base,dmsetup,ethtool,linux-image-amd64
[[ $release != *-backports ]] || packages+=/$release
libvirt=libvirt-daemon-system,libvirt-clients
incus=ovmf,qemu-utils,qemu-system-modules-spice,curl,jq
stacks=nfs-kernel-server,nftables,lvm2,thin-provisioning-tools,libvirt-daemon-driver-storage-logical,openvswitch-switch
case $release in
  *-xen) packages+=,$libvirt,xen-system-amd64,libvirt-daemon-driver-xen ;;
  # Without the modules for SPICE, which incus does not depend on, no VM starts.
  *-incus) packages+=,incus,$incus ;;
  *-incus7) packages+=,incus/$suite-backports,incus-base/$suite-backports,incus-client/$suite-backports,$incus ;;
  *-selinux) packages+=,$libvirt,qemu-system-x86,qemu-utils,selinux-policy-default,policycoreutils,auditd ;;
  trixie) packages+=,$libvirt,qemu-system-x86,qemu-utils,$stacks ;;
  *) packages+=,$libvirt,qemu-system-x86,qemu-utils ;;
esac

# An initramfs with all drivers takes a minute to build, twice, and seconds to load.
initramfs='cd "$1" && mkdir -p etc/initramfs-tools/conf.d usr/share/initramfs-tools/modules.d
  echo MODULES=list >etc/initramfs-tools/conf.d/machines
  printf "%s\n" virtio_pci virtio_blk virtio_net ext4 >usr/share/initramfs-tools/modules.d/machines'

sed "s/bookworm/$suite/g" $sources >"$release.sources"
[[ $release != *-incus7 && $release != *-backports ]] || sed -i "s/^Suites: $suite .*/& $suite-backports/" "$release.sources"
mmdebstrap --variant=apt --include="$packages" \
  --aptopt='APT::Install-Recommends "false"' \
  --dpkgopt='path-exclude=/usr/share/locale/*' --dpkgopt='path-exclude=/usr/share/doc/*' \
  --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-include=/usr/share/man/man[158]/headroom*' \
  --essential-hook="$initramfs" \
  --customize-hook='rm -f "$1"/etc/apt/sources.list.d/* "$1"/etc/apt/sources.list' \
  "$suite" "$root" "$release.sources"

install -d -m 700 "$root/root/.ssh"
install -m 600 key.pub "$root/root/.ssh/authorized_keys"
install -m 600 key "$root/root/.ssh/id_ed25519" # the machines log in to each other too
printf '/dev/vda / ext4 defaults,noatime 0 1\n' >"$root/etc/fstab"
: >"$root/etc/machine-id" # each machine gets its own on the kernel command line
printf '127.0.0.1 localhost\n' >"$root/etc/hosts"
for i in {1..8}; do printf '10.77.0.1%d hv%d\n' "$i" "$i"; done >>"$root/etc/hosts"
chroot "$root" systemctl -q enable systemd-networkd
if [[ $release == *-incus* ]]; then
  rm -f "$root/usr/libexec/incus/incus-agent" # its 15 MB would travel with every VM
  : >"$root/etc/resolv.conf"               # incusd looks for its image server at each start
else
  # The machines reach each other's libvirtd by plain TCP, without certificates.
  sed -i 's/^#*auth_tcp.*/auth_tcp = "none"/' "$root/etc/libvirt/libvirtd.conf"
  chroot "$root" systemctl -q enable libvirtd-tcp.socket
fi
# These only cost time under emulation.
chroot "$root" systemctl -q mask systemd-networkd-wait-online.service apt-daily.timer \
  apt-daily-upgrade.timer e2scrub_reap.service e2scrub_all.timer dpkg-db-backup.timer \
  man-db.timer libvirt-guests.service

if [ "$release" = trixie ]; then
  chroot "$root" systemctl -q disable nfs-server.service nfs-client.target nfs-blkmap.service fsidd.service \
    rpcbind.service rpcbind.socket lvm2-monitor.service openvswitch-switch.service
fi
if [[ $release == *-xen ]]; then
  mkdir -p "$root/var/log/xen/console" # for what guests say
  printf 'XENCONSOLED_ARGS=--log=guest\n' >>"$root/etc/default/xen"
  # libvirt 9.0 finds no model for an AMD processor on which Xen hides SYSENTER.
  sed -i "/name='sep'/d" "$root/usr/share/libvirt/cpu_map/x86_qemu64.xml"
  # Xen's own script takes so long under emulation that Xen gives up.
  cat >"$root/etc/xen/scripts/vif-bridge" <<'EOF'
#!/bin/sh
[ "$1" = online ] || exit 0
ip link set dev "$vif" master "$(xenstore-read "$XENBUS_PATH/bridge")" up
exec xenstore-write "$XENBUS_PATH/hotplug-status" connected
EOF
  zcat "$root"/boot/xen-*.gz >"$release.xen"
fi
if [[ $release == *-selinux ]]; then
  # Labelling at the first boot would take many minutes under emulation.
  unshare --root="$root" --mount-proc setfiles -m -F -e /proc /etc/selinux/default/contexts/files/file_contexts /
fi
cp "$root"/boot/vmlinuz-* "$release.vmlinuz"
cp "$root"/boot/initrd.img-* "$release.initrd"
rm -f "$release.raw"
mke2fs -q -t ext4 -L root -d "$root" "$release.raw.tmp" 6G # sparse
mv "$release.raw.tmp" "$release.raw"
rm -rf --one-file-system "$root"
