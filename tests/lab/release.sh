#!/bin/bash
# release.sh SUITE DIR installs the hypervisor of a Debian release in DIR, for HEADROOM_LAB_ROOT.
set -euo pipefail
packages=libvirt-daemon-system,libvirt-clients,qemu-system-x86,qemu-utils,glusterfs-client,iproute2,iptables,mount
sed "s/bookworm/$1/g" /etc/apt/sources.list.d/debian.sources |
  mmdebstrap --variant=apt --include=$packages --dpkgopt=force-unsafe-io \
    --dpkgopt='path-exclude=/usr/share/locale/*' --dpkgopt='path-exclude=/usr/share/doc/*' "$1" "$2" -
