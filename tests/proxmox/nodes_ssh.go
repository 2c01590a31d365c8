package proxmox

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"

	"headroom/tests/lab"
)

// sshServer lets anyone in the lab run commands on a node as root.
type sshServer struct {
	nodes    *Nodes
	host     *lab.Host
	key      ssh.Signer
	listener net.Listener
	serving  sync.WaitGroup
	// connections has the open ones as its keys.
	connections sync.Map
}

// The payloads of RFC 4254, sections 6.5 and 6.10.
type (
	execRequest struct{ Command string }
	exitStatus  struct{ Status uint32 }
)

func (n *Nodes) startSSH(host *lab.Host) (*sshServer, error) {
	_, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}

	key, err := ssh.NewSignerFromKey(private)
	if err != nil {
		return nil, err
	}

	listener, err := host.Listen(host.Addr() + ":22")
	if err != nil {
		return nil, err
	}

	s := &sshServer{nodes: n, host: host, key: key, listener: listener}
	s.serving.Go(s.acceptConnections)

	return s, nil
}

// SSHConfig returns the file with which ssh on the workstation knows the nodes.
func (n *Nodes) SSHConfig() string { return filepath.Join(n.cluster.dir, "ssh_config") }

func (n *Nodes) writeSSHConfig() error {
	var keys strings.Builder
	for node, login := range n.logins {
		fmt.Fprintf(&keys, "%s,%s %s", node, login.host.Addr(), ssh.MarshalAuthorizedKey(login.key.PublicKey()))
	}

	knownHosts := filepath.Join(n.cluster.dir, "known_hosts")
	if err := writeFile(knownHosts, keys.String()); err != nil {
		return err
	}

	return writeFile(n.SSHConfig(), "UserKnownHostsFile "+knownHosts+"\n")
}

func (s *sshServer) closeConnections() {
	for conn := range s.connections.Range {
		_ = conn.(net.Conn).Close() // the client may have been first
	}
}

func (s *sshServer) stopServing() {
	_ = s.listener.Close() // that only ends acceptConnections
	s.closeConnections()
	s.serving.Wait()
}

func (s *sshServer) acceptConnections() {
	for {
		conn, err := s.listener.Accept()
		if err != nil {
			return
		}

		s.connections.Store(conn, true)
		s.serving.Go(func() {
			s.serveConnection(conn)
			s.connections.Delete(conn)
		})
	}
}

func (s *sshServer) serveConnection(conn net.Conn) {
	defer conn.Close()

	config := &ssh.ServerConfig{NoClientAuth: true}
	config.AddHostKey(s.key)

	_, channels, requests, err := ssh.NewServerConn(conn, config)
	if err != nil {
		return
	}

	s.serving.Go(func() { ssh.DiscardRequests(requests) })

	endpoints := strings.ReplaceAll(fmt.Sprint(conn.RemoteAddr(), " ", conn.LocalAddr()), ":", " ")

	for offered := range channels {
		s.serving.Go(func() { s.serveSession(offered, endpoints) })
	}
}

func (s *sshServer) serveSession(offered ssh.NewChannel, endpoints string) {
	channel, requests, err := offered.Accept()
	if err != nil {
		return
	}
	defer channel.Close()

	for request := range requests {
		var payload execRequest

		isCommand := request.Type == "exec" && ssh.Unmarshal(request.Payload, &payload) == nil
		if request.Reply(isCommand, nil) != nil || !isCommand {
			continue
		}

		status := s.runCommand(s.nodes.cluster.ctx, channel, payload.Command, endpoints)
		_, _ = channel.SendRequest("exit-status", false, ssh.Marshal(status)) // the client may be gone

		return
	}
}

func (s *sshServer) runCommand(ctx context.Context, channel ssh.Channel, command, endpoints string) exitStatus {
	cmd := s.host.Command(ctx, "bash", "-c", command)
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "SSH_CONNECTION=" + endpoints}
	cmd.Stdout, cmd.Stderr = channel, channel.Stderr()
	cmd.WaitDelay = time.Second

	// The command may end before its input does.
	input, err := cmd.StdinPipe()
	if err == nil {
		s.serving.Go(func() {
			_, _ = io.Copy(input, channel) // the command fails if it lacks input
			_ = input.Close()
		})

		err = s.nodes.syncFiles()
	}

	if err == nil {
		err = cmd.Start()
	}

	if err == nil {
		_ = cmd.Wait() // the status says how it has ended
		err = s.nodes.syncFiles()
	}

	if err != nil {
		fmt.Fprintln(channel.Stderr(), "the mock has failed:", err)
		return exitStatus{1}
	}

	return exitStatus{uint32(uint8(cmd.ProcessState.ExitCode()))}
}
