package storage

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"headroom/tests/lab/wire"
	"headroom/tests/machines"
	"headroom/tests/testutil"
)

const (
	nfsIdleGuest     = "idle"
	nfsIdleAddress   = "192.168.122.10"
	nfsWriterGuest   = "writer"
	nfsWriterAddress = "192.168.122.11"
	nfsDir           = "/var/lib/libvirt/images/nfs"

	exportNFS = `set -e; mkdir -m 777 /srv/nfs
echo '/srv/nfs 10.77.0.0/24(rw,no_root_squash,no_subtree_check)' >/etc/exports
printf '[nfsd]\ngrace-time=10\n' >/etc/nfs.conf.d/grace.conf
systemctl start nfs-server`
	mountNFS = `virsh 'pool-define-as nfs netfs --source-host hv2 --source-path /srv/nfs --target ` + nfsDir + `; pool-start nfs --build'`
	// The image is empty, because libvirt's bulk statistics would then open it.
	attachNFSDisk = `truncate -s 32M ` + nfsDir + `/%[1]s && virsh attach-disk %[1]s ` + nfsDir + `/%[1]s vda --subdriver raw --cache none --config`

	blockNFS   = `nft 'add table inet stall; add chain inet stall input { type filter hook input priority 0; }; add rule inet stall input tcp dport 2049 drop'`
	unblockNFS = `nft delete table inet stall`
	// Closing the connection saves the wait for TCP's next retransmission.
	awaitNFS = `ss --kill dport 2049; timeout 5m stat -f ` + nfsDir
)

// nfsSite has its guests on host. server exports their disks, and is their only destination.
type nfsSite struct {
	group        *machines.Group
	host, server *machines.Machine
}

func (s *nfsSite) startGuests(ctx context.Context) error {
	var setup errgroup.Group
	setup.Go(func() error { return s.server.RunQuietly(ctx, exportNFS+"\n"+mountNFS) })
	setup.Go(func() error { return s.defineGuests(ctx) })
	if err := setup.Wait(); err != nil {
		return err
	}
	if err := s.host.RunQuietly(ctx, machines.AvoidFirstCPU+" && systemctl daemon-reload && "+mountNFS); err != nil {
		return err
	}
	for _, name := range []string{nfsIdleGuest, nfsWriterGuest} {
		if err := s.host.RunQuietly(ctx, fmt.Sprintf(attachNFSDisk, name)); err != nil {
			return err
		}
		if err := s.host.BootGuest(ctx, name); err != nil {
			return err
		}
	}
	return s.host.StartLoad(ctx, nfsWriterAddress, wire.Load{Operation: wire.WriteDisk, From: 2, To: 2, Hold: time.Hour})
}

func (s *nfsSite) defineGuests(ctx context.Context) error {
	for name, address := range map[string]string{nfsIdleGuest: nfsIdleAddress, nfsWriterGuest: nfsWriterAddress} {
		if err := s.host.DefineGuest(ctx, machines.Guest{Name: name, Demand: "constant:0", LoadAddress: address}); err != nil {
			return err
		}
	}
	return nil
}

func (s *nfsSite) startAgents(ctx context.Context) error {
	for _, m := range s.group.Machines() {
		if err := m.RunQuietly(ctx, machines.SkipAptHooks); err != nil {
			return err
		}
	}
	if err := s.group.Install(ctx, testutil.CheckoutPath("dist/headroom.deb")); err != nil {
		return err
	}
	return s.group.JoinAgentsWith(ctx, "[agent]\nmode = \"auto\"\n")
}
