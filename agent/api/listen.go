package api

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"headroom/internal/shell"
)

// ReadOnlyPath returns the path of the socket that only shows, beside the one at path.
func ReadOnlyPath(path string) string {
	ext := filepath.Ext(path)
	return strings.TrimSuffix(path, ext) + "-ro" + ext
}

// Listen makes the socket at path with mode 0660 for group. It replaces the socket file
// of an agent that is gone. If an agent answers there, that is an error.
func Listen(path, group string) (net.Listener, error) {
	l, err := listen(path)
	if err != nil {
		return nil, err
	}
	if err := OpenToGroup(path, group); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// ReadersGroup may use the read-only socket. The package creates it.
const ReadersGroup = "headroom-ro"

// ListenReadOnly makes a socket that only the agent's own user may use, until OpenToGroup.
func ListenReadOnly(path string) (net.Listener, error) {
	l, err := listen(path)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, 0o600); err != nil {
		return nil, errors.Join(fmt.Errorf("set socket mode: %w", err), l.Close())
	}
	return l, nil
}

func listen(path string) (net.Listener, error) {
	if conn, err := net.DialTimeout("unix", path, time.Second); err == nil {
		_ = conn.Close()
		return nil, fmt.Errorf("socket %s: another agent answers there; stop it first", path)
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("remove old socket: %w", err)
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w; does its directory exist?", path, err)
	}
	return l, nil
}

// OpenToGroup lets the members of a group use a socket; "" stands for the group that it has. After a failure, the
// socket is no more open than before.
func OpenToGroup(path, group string) error {
	if group != "" {
		if err := setSocketGroup(path, group); err != nil {
			return err
		}
	}

	if err := os.Chmod(path, 0o660); err != nil {
		return fmt.Errorf("set socket mode: %w", err)
	}
	return nil
}

func setSocketGroup(path, group string) error {
	g, err := user.LookupGroup(group)
	if err != nil {
		return fmt.Errorf("socket group %s: %w; create it with `groupadd --system %s`, "+
			"add the agent's user to it with `usermod -aG %s headroom`, and restart the agent", group, err, shell.Quote(group), shell.Quote(group))
	}
	gid, err := strconv.Atoi(g.Gid)
	if err != nil {
		return fmt.Errorf("socket group %s: gid %q: %w", group, g.Gid, err)
	}
	if err := os.Chown(path, -1, gid); err != nil {
		return fmt.Errorf("set socket group %s: %w; if the agent's user is not in that group, run `usermod -aG %s headroom`, and restart the agent",
			group, err, shell.Quote(group))
	}
	return nil
}
