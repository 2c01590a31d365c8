// Package machines runs whole Debian hypervisors on one machine: stock kernel, systemd,
// AppArmor, libvirt and a working /dev/kvm, or Xen, or Incus. headroom is installed there from its package,
// never from the source tree.
//
//	group, err := machines.Up(ctx, machines.Bookworm, machines.Trixie)
//	defer group.Down()
//	err = group.Install(ctx, "dist/headroom.deb")
//	out, err := group.Machine(1).Run(ctx, "headroom status")
//
// Each machine is a QEMU that emulates AMD's virtualisation, so that KVM works inside
// without KVM on the outside. The first start of a release builds an image from Debian's
// packages, boots it and saves the running machine. This takes minutes. Later starts
// continue from the saved state and take seconds.
//
// All processes, links and files of a group are in namespaces of their own. They
// disappear with the first process of the namespaces, which ends when the caller does,
// even if the caller was killed. Only the saved machines stay, in [Dir].
//
// The package needs root. Apart from tests/lab, whose guests it uses, it imports nothing
// of this module.
package machines
