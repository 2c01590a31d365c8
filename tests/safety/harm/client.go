package harm

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"time"

	"headroom/tests/lab"
	"headroom/tests/lab/faults"
)

// client holds one TCP connection to the web server of a guest, from outside the hosts.
type client struct {
	conn net.Conn
	in   *bufio.Reader
}

// guestAddress returns the address of the nth guest.
func guestAddress(n int) string {
	const first, count = 10, 240
	address := lab.GuestNetwork.Addr()
	for range first + n%count {
		address = address.Next()
	}
	return address.String()
}

// connect opens the connection, unless it still works: advice may be to restart the VM.
func (p *play) connect(ctx context.Context) (err error) {
	if p.client != nil && p.client.request() == nil {
		return nil
	}
	p.client.close()
	faults.PollUntil(ctx, pollInterval, migrationLimit, func() bool {
		var conn net.Conn
		if conn, err = p.lab.DialGuest(ctx, net.JoinHostPort(p.vm.Address, "80")); err == nil {
			p.client = &client{conn, bufio.NewReader(conn)}
		}
		return err == nil
	})
	if err != nil {
		return err
	}
	return p.client.request()
}

// request asks for a page on the same connection as always.
func (c *client) request() error {
	if err := c.conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return err
	}
	if _, err := io.WriteString(c.conn, "GET / HTTP/1.1\r\nHost: guest\r\n\r\n"); err != nil {
		return err
	}
	page, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, page.Body)
	return errors.Join(err, page.Body.Close())
}

func (c *client) close() {
	if c != nil {
		_ = c.conn.Close() // all answers were read
	}
}
