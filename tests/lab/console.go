package lab

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"
)

// SPICEConsole are the devices of a VM that OpenConsole can open.
const SPICEConsole = "<graphics type='spice' autoport='yes' listen='127.0.0.1'/><video><model type='vga'/></video>"

// OpenConsole connects to a VM's SPICE console as a viewer that could follow a migration, and then
// falls asleep: it answers nothing more, as one on a closed laptop.
func (h *Host) OpenConsole(ctx context.Context, vm, password string) (io.Closer, error) {
	display, err := h.Virsh(ctx, "domdisplay", vm)
	if err != nil {
		return nil, err
	}
	var conn net.Conn
	err = RunInNetNS(h.lab.netPin(h.name), func() (err error) {
		conn, err = net.Dial("tcp4", strings.TrimPrefix(strings.TrimSpace(display), "spice://"))
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := errors.Join(conn.SetDeadline(time.Now().Add(time.Minute)), linkMainChannel(conn, password)); err != nil {
		return nil, errors.Join(fmt.Errorf("open the console of %s: %w", vm, err), conn.Close())
	}
	return conn, nil
}

// linkMainChannel makes the handshake of the SPICE protocol.
func linkMainChannel(conn net.Conn, password string) error {
	type header struct {
		Magic              [4]byte
		Major, Minor, Size uint32
	}
	const mainChannel, followsMigrations = 1, 1<<0 | 1<<3
	link := struct {
		header
		Connection                                        uint32
		Channel, ChannelID                                uint8
		CommonCaps, ChannelCaps, CapsOffset, Capabilities uint32
	}{header: header{[4]byte{'R', 'E', 'D', 'Q'}, 2, 2, 22}, Channel: mainChannel, ChannelCaps: 1, CapsOffset: 18, Capabilities: followsMigrations}
	var answer header
	if err := errors.Join(binary.Write(conn, binary.LittleEndian, link), binary.Read(conn, binary.LittleEndian, &answer)); err != nil {
		return err
	}
	var reply struct {
		Error uint32
		Key   [162]byte
	}
	body := make([]byte, min(answer.Size, 4096))
	_, err := io.ReadFull(conn, body)
	if err := errors.Join(err, binary.Read(bytes.NewReader(body), binary.LittleEndian, &reply)); err != nil {
		return err
	}
	parsed, err := x509.ParsePKIXPublicKey(reply.Key[:])
	key, ok := parsed.(*rsa.PublicKey)
	if !ok {
		return errors.Join(fmt.Errorf("the server sends no key, and the error %d", reply.Error), err)
	}
	ticket, err := rsa.EncryptOAEP(sha1.New(), rand.Reader, key, []byte(password+"\x00"), nil)
	if err != nil {
		return err
	}
	_, err = conn.Write(ticket)
	if err := errors.Join(err, binary.Read(conn, binary.LittleEndian, &reply.Error)); err != nil || reply.Error == 0 {
		return err
	}
	return fmt.Errorf("the server answers with the error %d", reply.Error)
}
