# Prints the facts of a host as lines of KEY=VALUE. It changes nothing. The caller sets held_prefix and reboot_note.
if ! command -v apt-get >/dev/null; then
  echo "this host has no apt-get: update it with --exec in place of --apt" >&2
  exit 1
fi

echo "node=$(uname -n | cut -d. -f1)"
echo "boot=$(cat /proc/sys/kernel/random/boot_id)"

dpkg-query -W -f '${db:Status-Status} ${Package}\n' 2>/dev/null |
  awk '$1 ~ /^(half-installed|unpacked|half-configured)$/ { print "unfinished=" $2 }'

# Ceph's packages do not restart their daemons.
if ls -l /proc/[0-9]*/exe 2>/dev/null | grep -qE '/ceph-(mon|mgr|osd|mds) \(deleted\)$'; then echo "old_ceph=yes"; fi

if [ -s /etc/pve/ha/manager_status ]; then
  echo "ha=$(tr -d '\n' </etc/pve/ha/manager_status)"
fi

# Packages keep an OSD in CLUSTER-ID, and cephadm in FSID/osd.ID.
for osd in /var/lib/ceph/osd/*-*/whoami /var/lib/ceph/*/osd.*/whoami; do
  if [ -f "$osd" ]; then echo "osd=$(cat "$osd")"; fi
done

dpkg --get-selections "$held_prefix*" 2>/dev/null | awk '$2 == "install" { print "hold=" $1 }'

# Proxmox VE, and Debian without unattended-upgrades, do not create /run/reboot-required for a kernel.
# The pins are those of proxmox-boot-tool. Without one, the boot loader takes the highest version.
running=$(uname -r)
pinned=$(cat /etc/kernel/next-boot-pin /etc/kernel/proxmox-boot-pin 2>/dev/null | awk 'NF { print $1; exit }')
installed=$(ls /boot/ | sed -n '/\.dpkg-/d; s/^vmlinuz-\([0-9]\)/\1/p')
next=${pinned:-$(printf '%s\n' "$installed" "$running" | sort -V | tail -n 1)}
booted_at=$(awk '$1 == "btime" { print $2 }' /proc/stat)
installed_at=$(stat -c %Z "/boot/vmlinuz-$running" 2>/dev/null || echo 0)

# A package with microcode only rebuilds the initramfs.
rebuilt_at=$(stat -c %Z "/boot/initrd.img-$running" 2>/dev/null || echo 0)

cause=
if [ "$next" != "$running" ]; then
  cause="it runs kernel $running, and would boot $next"
elif [ "$installed_at" -gt "$booted_at" ]; then
  cause="its kernel $running has been replaced"
elif [ "$rebuilt_at" -gt "$booted_at" ]; then
  cause="its initramfs, which has the microcode, has been rebuilt"
fi

# A cause that has outlasted its own reboot, as with a wrong clock or another boot loader, would do so again.
state="$running $next $installed_at $rebuilt_at"
echo "boot_state=$state"
read -r noted_boot noted_state 2>/dev/null <"$reboot_note" || noted_state=

if [ -e /run/reboot-required ]; then
  echo "reboot=the system asks for it"
elif [ -n "$cause" ] && [ "$noted_state" = "$state" ] && [ "$noted_boot" != "$(cat /proc/sys/kernel/random/boot_id)" ]; then
  echo "futile=$cause"
elif [ -n "$cause" ]; then
  echo "reboot=$cause"
fi
