#!/bin/bash
# release.sh SUITE DIR installs the hypervisor of a Debian release in DIR, for HEADROOM_LAB_ROOT.
# A suite such as trixie-backports stands for that release with its backports.
set -euo pipefail
suite=$1 root=$2
release=${suite%-backports}
packages=libvirt-daemon-system,libvirt-clients,qemu-system-x86,qemu-utils,glusterfs-client,iproute2,iptables,mount

suites="$release $release-updates"
options=()
if [ "$suite" != "$release" ]; then
  suites+=" $suite"
  # Only the base system is installed before this hook.
  options=(--essential-hook="printf 'Package: *\nPin: release n=$suite\nPin-Priority: 990\n' >\"\$1/etc/apt/preferences\"")
fi

# The directory appears only once it is complete.
mkdir -p "$(dirname "$root")"
partial=$(mktemp -d "$root.XXXXXX")
trap 'rm -rf --one-file-system "$partial"' EXIT
chmod 755 "$partial"

sed "s/bookworm bookworm-updates/$suites/; s/bookworm/$release/g" /etc/apt/sources.list.d/debian.sources |
  mmdebstrap --variant=apt --include=$packages --dpkgopt=force-unsafe-io "${options[@]}" \
    --dpkgopt='path-exclude=/usr/share/locale/*' --dpkgopt='path-exclude=/usr/share/doc/*' "$release" "$partial" -

mv -T "$partial" "$root"
