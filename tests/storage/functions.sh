# Functions for the steps of a history. They run on a host of the lab, with these variables:
#   pool    the directory of the host's storage pool
#   boot    a raw disk image with the guest's boot sector
set -e -o pipefail

headroom() { "$program" --socket "$socket" "$@"; }

as_operator() { "$program" --credentials "$credentials" --on $HOSTNAME "$@"; }

create_pool() {
  mkdir $pool
  mount -t tmpfs -o size=128M none $pool
  virsh "pool-define-as default dir --target $pool; pool-start default"
}

fill_pool() { fallocate -l $(($(stat -f -c '%a * %S' $pool) - 65536)) $pool/filler; }

# The link carries a disk in two seconds.
limit_link() { tc qdisc replace dev eth0 root tbf rate 4mbit burst 32k latency 200ms; }

restore_link() { tc qdisc del dev eth0 root || true; }

clear_host() {
  restore_link
  for vm in $(virsh list --all --name); do
    virsh "destroy $vm; undefine $vm --snapshots-metadata" || true
  done
  find $pool /var/lib/libvirt/qemu/snapshot -mindepth 1 -delete
  virsh pool-refresh default
}

# new_image PATH FORMAT STAMP
new_image() {
  qemu-img convert -f raw -O $2 $boot $1
  qemu-io -f $2 -c "write -P $3 32k 992k" $1
}

# start_vm VM FORMAT
start_vm() {
  virsh define /dev/stdin <<END
<domain type='qemu'>
  <name>$1</name>
  <memory unit='MiB'>8</memory>
  <os><type arch='x86_64' machine='pc'>hvm</type></os>
  <features><acpi/></features>
  <devices>
    <emulator>$emulator</emulator>
    <disk type='file'><driver type='$2' cache='writethrough'/><source file='$pool/$1.$2'/><target dev='vda'/></disk>
    <serial type='unix'><source mode='bind' path='/var/log/libvirt/console/$1.sock'/></serial>
    <controller type='usb' model='none'/>
    <memballoon model='none'/>
  </devices>
</domain>
END
  virsh start $1
}

# create_clone VM BASE FORMAT
create_clone() {
  qemu-img create -f qcow2 -b $2 -F $3 $pool/$1.qcow2
  start_vm $1 qcow2
}

# Each of these layouts takes VM and STAMP.
create_qcow2() {
  new_image $pool/$1.qcow2 qcow2 $2
  start_vm $1 qcow2
}

create_raw() {
  new_image $pool/$1.raw raw $2
  start_vm $1 raw
}

create_overlay() {
  [ -e $pool/base.qcow2 ] || new_image $pool/base.qcow2 qcow2 $2
  create_clone $1 $pool/base.qcow2 qcow2
}

create_symlink() {
  new_image $pool/release-$1.qcow2 qcow2 $2
  ln -s release-$1.qcow2 $pool/latest-$1.qcow2
  create_clone $1 $pool/latest-$1.qcow2 qcow2
}

# replace_image PATH FORMAT STAMP [RENAMED] puts a new image at PATH, or repoints a symbolic link to one.
replace_image() {
  new_image $pool/new-$3 $2 $3
  local install="mv $pool/new-$3"
  [ ! -L $1 ] || install="ln -sfn new-$3"
  [ -z "$4" ] || mv $1 $4
  $install $1
}
