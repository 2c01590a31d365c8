# Makes a host of the lab a mock node. All changes stay in its mount namespace.
# $1 is the lab's directory, $2 the cluster file system, $3 the node's load, and $4 the text of systemctl.
lab=$1 pve=$2 load=$3 systemctl=$4
disk=/run/disk
mkdir $disk
mount -t tmpfs -o mode=755 tmpfs $disk

mkdir $disk/etc $disk/etc.work $disk/usr $disk/usr.work
cp /etc/machine-id /etc/hosts /etc/hostname $disk/etc
for tree in etc usr; do
  mount -t overlay overlay -o "lowerdir=/$tree,upperdir=$disk/$tree,workdir=$disk/$tree.work" /$tree
done

mkdir -p "$disk/var${lab#/var}"
mount --bind "$lab" "$disk/var${lab#/var}"
mount --rbind $disk/var /var
mkdir -p /var/lib/dpkg/info /var/lib/dpkg/updates /var/lib/apt/lists/partial /var/cache/apt/archives/partial /var/log/apt
mkdir -m 1777 /var/tmp
ln -s /run /var/run

mount -t tmpfs tmpfs /boot
mount -t tmpfs tmpfs /root
touch $disk/boot_id
mount --bind $disk/boot_id /proc/sys/kernel/random/boot_id
mount --bind "$load" /proc/stat
[ ! -d /proc/pressure ] || mount -t tmpfs tmpfs /proc/pressure

# The node has neither libvirt nor the machine's repositories.
rm -rf /usr/sbin/libvirtd /usr/sbin/virtqemud /usr/sbin/policy-rc.d /usr/bin/headroom /etc/headroom /etc/ceph
rm -rf /etc/apt/sources.list /etc/apt/sources.list.d/* /etc/apt/apt.conf.d/* /etc/apt/preferences.d/*
for package in libc6=2.41-12 systemd=257.8-1 pve-manager=9.3.1; do
  printf 'Package: %s\nStatus: install ok installed\nMaintainer: none\nArchitecture: all\nVersion: %s\nDescription: mock\n\n' \
    "${package%=*}" "${package#*=}" >>/var/lib/dpkg/status
  touch "/var/lib/dpkg/info/${package%=*}.list"
done

ln -s "$pve" /etc/pve
mkdir -p /run/qemu-server /run/systemd/system

cat >/usr/sbin/mock-tool <<'END'
#!/bin/sh
# Passes the call to the mock.
if ! out=$(printf '%s\0' "${0##*/}" "$@" | curl -s --noproxy '*' --fail-with-body --data-binary @- http://127.0.0.1:8007); then
  printf '%s\n' "$out" >&2
  exit 255
fi
[ -z "$out" ] || printf '%s\n' "$out"
END
for tool in qm pct pveum pvecm pvesh ha-manager mock-reboot; do ln -sf mock-tool /usr/sbin/$tool; done

rm -f /usr/bin/systemctl /usr/bin/systemd-run
printf '%s' "$systemctl" >/usr/bin/systemctl
cat >/usr/bin/systemd-run <<'END'
#!/bin/sh
# A mock of systemd-run --on-active=SECONDS COMMAND...
delay=${1#--on-active=}
shift
mkdir -p /run/systemd/transient
echo "ExecStart=$*" >/run/systemd/transient/run-mock.service
setsid sh -c 'sleep "$0" && exec "$@"' "$delay" "$@" </dev/null >/dev/null 2>&1 &
END
chmod 755 /usr/sbin/mock-tool /usr/bin/systemctl /usr/bin/systemd-run
