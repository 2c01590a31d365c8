package machines

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"headroom/tests/lab"
)

// hardwareAddress is that of the machine's network card.
func (m *Machine) hardwareAddress() string { return fmt.Sprintf("52:54:00:77:00:1%d", m.number) }

// WaitOff waits until the machine has switched itself off: its QEMU has ended.
func (m *Machine) WaitOff(ctx context.Context) error {
	select {
	case <-m.ended:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%s still runs: %w; its console says: %s", m.Name(), ctx.Err(), m.consoleEnd())
	}
}

// WakeOnLAN stands in for the network card of a machine that is off. It waits for the magic packet on the group's
// network, and then boots the machine.
func (m *Machine) WakeOnLAN(ctx context.Context) error {
	address, err := net.ParseMAC(m.hardwareAddress())
	if err != nil {
		return err
	}
	conn, err := m.group.listenUDP(":9")
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Now()) })()
	magic, packet := append(bytes.Repeat([]byte{0xff}, 6), bytes.Repeat(address, 16)...), make([]byte, 1500)
	for n := 0; !bytes.Contains(packet[:n], magic); {
		if n, _, err = conn.ReadFrom(packet); err != nil {
			return fmt.Errorf("no packet has woken %s: %w", m.Name(), errors.Join(ctx.Err(), err))
		}
	}
	if err := os.Remove(m.group.outsidePath(m.Name() + ".ssh")); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err := m.startQEMU(); err != nil {
		return err
	}
	return m.waitReady(ctx, "true")
}

// listenUDP opens a socket on the group's network.
func (g *Group) listenUDP(address string) (conn net.PacketConn, err error) {
	err = lab.RunInNetNS(fmt.Sprintf("/proc/%d/ns/net", g.ID()), func() error {
		conn, err = net.ListenPacket("udp4", address)
		return err
	})
	return conn, err
}
