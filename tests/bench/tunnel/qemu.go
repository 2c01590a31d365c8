package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// qemu is a QEMU process with a paused VM, controlled by its monitor.
type qemu struct {
	cmd     *exec.Cmd
	conn    net.Conn
	answers *json.Decoder
}

// startQEMU starts a VM without devices. backend is its memory.
func startQEMU(ctx context.Context, socket, backend string, args ...string) (*qemu, error) {
	if err := os.Remove(socket); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	args = append([]string{"-accel", "tcg", "-machine", "q35,memory-backend=ram", "-object", backend + ",id=ram,size=" + fmt.Sprint(memoryBytes),
		"-m", fmt.Sprint(memoryBytes >> 20), "-nodefaults", "-display", "none", "-S", "-qmp", "unix:" + socket + ",server=on,wait=off"}, args...)
	q := &qemu{cmd: exec.CommandContext(ctx, "qemu-system-x86_64", args...)}
	q.cmd.Stderr = os.Stderr
	if err := q.cmd.Start(); err != nil {
		return nil, fmt.Errorf("start QEMU: %w", err)
	}
	var err error
	for range 100 {
		if q.conn, err = net.Dial("unix", socket); err == nil {
			break
		}
		time.Sleep(50 * time.Millisecond)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("QEMU's monitor: %w", err), q.close())
	}
	q.answers = json.NewDecoder(bufio.NewReader(q.conn))
	if err := q.run("qmp_capabilities", nil, nil); err != nil {
		return nil, errors.Join(err, q.close())
	}
	return q, nil
}

// close ends the process.
func (q *qemu) close() error {
	if q.conn != nil {
		_ = q.conn.Close()
	}
	err := q.cmd.Process.Kill()
	_ = q.cmd.Wait() // it was killed
	return err
}

// run runs a command of the monitor and decodes its answer.
func (q *qemu) run(command string, arguments, answer any) error {
	request := map[string]any{"execute": command}
	if arguments != nil {
		request["arguments"] = arguments
	}
	if err := json.NewEncoder(q.conn).Encode(request); err != nil {
		return fmt.Errorf("%s: %w", command, err)
	}
	for {
		var m struct {
			Return json.RawMessage
			Error  *struct{ Desc string }
		}
		if err := q.answers.Decode(&m); err != nil {
			return fmt.Errorf("%s: %w", command, err)
		}
		switch {
		case m.Error != nil:
			return fmt.Errorf("%s: %s", command, m.Error.Desc)
		case m.Return != nil && answer != nil:
			return json.Unmarshal(m.Return, answer)
		case m.Return != nil:
			return nil
		} // else the greeting, or an event
	}
}

// migration is the answer of query-migrate.
type migration struct {
	Status string
	Total  int64  `json:"total-time"` // ms
	Error  string `json:"error-desc"`
	RAM    struct{ Transferred int64 }
}

// send migrates the VM and returns when its memory has arrived.
func (q *qemu) send(uri string) (migration, error) {
	var m migration
	if err := q.run("migrate", map[string]any{"uri": uri}, nil); err != nil {
		return m, err
	}
	for {
		if err := q.run("query-migrate", nil, &m); err != nil {
			return m, err
		}
		switch m.Status {
		case "completed":
			return m, nil
		case "failed", "cancelled":
			return m, fmt.Errorf("the copy has %s: %s", m.Status, m.Error)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// tlsObject returns the argument with the certificates of one end.
func tlsObject(dir, endpoint string) string {
	return "tls-creds-x509,id=tls,dir=" + dir + ",endpoint=" + endpoint + ",verify-peer=on,sanity-check=off"
}

// writeQEMUCertificates copies a certificate to the names that QEMU expects.
func writeQEMUCertificates(dir, ca, cert, key string) error {
	for name, from := range map[string]string{"ca-cert.pem": ca, "server-cert.pem": cert,
		"server-key.pem": key, "client-cert.pem": cert, "client-key.pem": key} {
		b, err := os.ReadFile(from)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), b, 0o600)
		}
		if err != nil {
			return fmt.Errorf("certificates of QEMU: %w", err)
		}
	}
	return nil
}
