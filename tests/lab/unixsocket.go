package lab

import "net"

// ListenUnix listens on an abstract Unix socket, such as "@name", that only this host sees.
func (h *Host) ListenUnix(address string) (l net.Listener, err error) {
	err = RunInNetNS(h.lab.netPin(h.name), func() error {
		l, err = net.Listen("unix", address)
		return err
	})
	return l, err
}
