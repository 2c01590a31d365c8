package ceph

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

	"headroom/internal/cephjson"
)

const (
	// KeyringPath has the key of client.headroom, which needs `allow r` for the monitors and the manager.
	// The VMs' key would not do: it may not ask the manager, and a drained host has no VM that names it.
	KeyringPath = "/etc/ceph/ceph.client.headroom.keyring"
	configPath  = "/etc/ceph/ceph.conf"
	// requestTimeout allows for a dead monitor and for an election.
	requestTimeout = 15 * time.Second
)

// keySource asks the cluster of /etc/ceph/ceph.conf.
type keySource struct{ access Access }

// NewKeySource returns a Source that is set up whenever KeyringPath exists.
func NewKeySource() Source { return keySource{Access{User: "headroom", Keyring: KeyringPath}} }

func (k keySource) runSession(ctx context.Context, ask func(*Session) error) error {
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
	session, err := Connect(ctx, k.access)
	if err != nil {
		return explainMissingConfig(err)
	}
	defer session.Close()
	return ask(session)
}

// explainMissingConfig replaces the error of librados, which names no file.
func explainMissingConfig(connectErr error) error {
	_, err := os.Stat(configPath)
	if errors.Is(err, fs.ErrNotExist) && errors.Is(connectErr, ErrUnavailable) {
		return errors.New(configPath + " is missing: save the output of `ceph config generate-minimal-conf` there")
	}
	return connectErr
}

func askMonitor[Reply any](session *Session, prefix string) (Reply, error) {
	return askAndDecode[Reply](session.AskMonitor, Command{Prefix: prefix})
}

func askAndDecode[Reply any](ask func(Command) ([]byte, error), command Command) (reply Reply, _ error) {
	output, err := ask(command)
	if err != nil {
		return reply, err
	}
	if err := json.Unmarshal(cephjson.Repair(output), &reply); err != nil {
		return reply, fmt.Errorf("decode the output of `ceph %s`: %w", command.Prefix, err)
	}
	return reply, nil
}

func (k keySource) ReadStatus(ctx context.Context) (status Status, err error) {
	err = k.runSession(ctx, func(session *Session) (err error) {
		status, err = askMonitor[Status](session, "status")
		if err != nil {
			return err
		}

		status.Monitors, err = askMonitor[MonitorMap](session, "mon dump")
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
	err = k.runSession(ctx, func(session *Session) error {
		for _, service := range allServices {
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

// fileSystemMap is the reply to `fs dump`.
type fileSystemMap struct {
	FileSystems []struct {
		Map struct {
			Name    string                           `json:"fs_name"`
			Servers map[string]struct{ Name string } `json:"info"`
		} `json:"mdsmap"`
	} `json:"filesystems"`
}

func (k keySource) ListFileSystems(ctx context.Context) (map[string][]string, error) {
	servers := map[string][]string{}
	err := k.runSession(ctx, func(session *Session) error {
		all, err := askMonitor[fileSystemMap](session, "fs dump")
		for _, entry := range all.FileSystems {
			for _, server := range entry.Map.Servers {
				servers[entry.Map.Name] = append(servers[entry.Map.Name], server.Name)
			}
		}
		return err
	})
	return servers, err
}

func (k keySource) CheckStop(ctx context.Context, service Service, daemons []Daemon) (string, error) {
	command := Command{Prefix: string(service) + " ok-to-stop"}
	for _, daemon := range daemons {
		command.IDs = append(command.IDs, daemon.ID)
	}
	err := k.runSession(ctx, func(session *Session) error {
		ask := session.AskMonitor
		if service == OSD {
			ask = session.askManager
		}
		_, err := ask(command)
		return err
	})
	// EAGAIN says that the state of some placement groups is unknown.
	if refusal, ok := errors.AsType[*commandError](err); ok && (refusal.Errno == syscall.EBUSY || refusal.Errno == syscall.EAGAIN) {
		return refusal.Message, nil
	}
	return "", err
}
