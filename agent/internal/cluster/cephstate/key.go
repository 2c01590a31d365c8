package cephstate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"syscall"
	"time"

	"headroom/agent/internal/support/ceph"
)

const (
	// KeyringPath has the key of client.headroom, which needs `allow r` for the monitors and the manager.
	// The VMs' key would not do: it may not ask the manager, and a drained host has no VM that names it.
	KeyringPath = "/etc/ceph/ceph.client.headroom.keyring"
	// requestTimeout allows for a dead monitor and for an election.
	requestTimeout = 15 * time.Second
)

// keySource asks the cluster of /etc/ceph/ceph.conf.
type keySource struct{ access ceph.Access }

// NewKeySource returns a Source that is set up whenever KeyringPath exists.
func NewKeySource() Source { return keySource{ceph.Access{User: "headroom", Keyring: KeyringPath}} }

func (k keySource) runSession(ctx context.Context, ask func(*ceph.Session) error) error {
	keyring, err := os.Open(k.access.Keyring)
	if errors.Is(err, fs.ErrNotExist) {
		return ErrNoAccess
	}
	if err != nil {
		return fmt.Errorf("%w; it must have the group headroom and the mode 640", err)
	}
	keyring.Close()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	session, err := ceph.Connect(ctx, k.access)
	if err != nil {
		return err
	}
	defer session.Close()
	return ask(session)
}

func askMonitor[Reply any](session *ceph.Session, prefix string) (reply Reply, _ error) {
	output, err := session.AskMonitor(ceph.Command{Prefix: prefix})
	if err != nil {
		return reply, err
	}
	if err := json.Unmarshal(output, &reply); err != nil {
		return reply, fmt.Errorf("decode the output of `ceph %s`: %w", prefix, err)
	}
	return reply, nil
}

func (k keySource) ReadStatus(ctx context.Context) (status Status, err error) {
	err = k.runSession(ctx, func(session *ceph.Session) (err error) {
		status, err = askMonitor[Status](session, "status")
		return err
	})
	return status, err
}

// namedMetadata has an ID for an OSD, and a name for the other daemons.
type namedMetadata struct {
	ID   int    `json:"id"`
	Name string `json:"name"`
	Metadata
}

func (k keySource) ListDaemons(ctx context.Context) (daemons []Daemon, err error) {
	err = k.runSession(ctx, func(session *ceph.Session) error {
		for _, service := range Services {
			entries, err := askMonitor[[]namedMetadata](session, string(service)+" metadata")
			if err != nil {
				return err
			}
			for _, entry := range entries {
				if service == OSD {
					entry.Name = strconv.Itoa(entry.ID)
				}
				daemons = append(daemons, entry.NewDaemon(service, entry.Name))
			}
		}
		return nil
	})
	return daemons, err
}

func (k keySource) CheckStop(ctx context.Context, service Service, daemons []Daemon) (string, error) {
	command := ceph.Command{Prefix: string(service) + " ok-to-stop"}
	for _, daemon := range daemons {
		command.IDs = append(command.IDs, daemon.ID)
	}
	err := k.runSession(ctx, func(session *ceph.Session) error {
		ask := session.AskMonitor
		if service == OSD {
			ask = session.AskManager
		}
		_, err := ask(command)
		return err
	})
	// EAGAIN says that the state of some placement groups is unknown.
	if refusal, ok := errors.AsType[*ceph.Error](err); ok && (refusal.Errno == syscall.EBUSY || refusal.Errno == syscall.EAGAIN) {
		return refusal.Message, nil
	}
	return "", err
}
