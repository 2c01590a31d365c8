package proxmox

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"headroom/agent/managed"
	"headroom/agent/platform"
	"headroom/agent/safety"
)

// storage is the status of a storage on this node, or its configuration in the cluster.
type storage struct {
	Name     word   `json:"storage"`
	Type     string `json:"type"`
	IsShared number `json:"shared"`

	// These are only in the status.
	IsActive number `json:"active"`
	Free     number `json:"avail"` // bytes
	Used     number `json:"used"`
	Total    number `json:"total"`
	// isUnreported means that IsActive says nothing, because pvestatd reports none of the node's storages.
	isUnreported bool
	// holdsGuests is true if it has a content type for disks. A guest's own storage is checked whatever its types are.
	holdsGuests bool

	// These are only in the configuration.
	Path        string          `json:"path"`
	VolumeGroup word            `json:"vgname"`
	ThinPool    word            `json:"thinpool"`
	Pool        word            `json:"pool"`
	DataPool    word            `json:"data-pool"`    // has the data of RBD images, if Pool has only their metadata
	Directories json.RawMessage `json:"content-dirs"` // by content type
	Nodes       word            `json:"nodes"`        // empty: all
	IsDisabled  number          `json:"disable"`
}

const grantAudit = "give the token Datastore.Audit on /storage, as " + guide + " says"

var errStorageHidden = fmt.Errorf("%w: %s", safety.ErrUnchecked, grantAudit)

// fetchStorages only returns the storages on which the token has Datastore.Audit.
func (m *Manager) fetchStorages(ctx context.Context, path string) ([]storage, error) {
	all, err := getFromAPI[[]storage](ctx, m, path)
	if managed.StatusOf(err) == http.StatusForbidden {
		return nil, nil
	}
	return all, err
}

func pickStorage(all []storage, name string) (storage, error) {
	i := slices.IndexFunc(all, func(s storage) bool { return string(s.Name) == name })
	if i < 0 {
		return storage{}, errStorageHidden
	}
	return all[i], nil
}

func (s *storage) isShared() bool { return s.IsShared != 0 || slices.Contains(sharedTypes, s.Type) }

func (s *storage) isConfiguredOn(node string) bool {
	return s.IsDisabled == 0 && (s.Nodes == "" || slices.Contains(strings.Split(string(s.Nodes), ","), node))
}

// findStorage returns the configuration of a storage, if it is visible.
func (m *Manager) findStorage(ctx context.Context, name string) (storage, bool) {
	all, _ := m.readStorageConfig(ctx, storageAge)
	s, err := pickStorage(all, name)
	return s, err == nil
}

// guestContentFilter also selects a storage that only has vm-vol or ct-vol. Versions before 9.3 refuse those two names.
const guestContentFilter = "images,rootdir"

// MeasurePool asks for the current status of one storage. One of pvedaemon's three workers then contacts every storage
// with the given content, so only the reservation for a disk copy calls it.
func (m *Manager) MeasurePool(ctx context.Context, name string) (safety.Pool, error) {
	c, _ := m.cluster.Last()
	query := url.Values{"storage": {name}, "content": {guestContentFilter}}
	all, err := m.fetchStorages(ctx, "/nodes/"+url.PathEscape(c.node)+"/storage?"+query.Encode())
	if err != nil {
		return safety.Pool{}, err
	}
	return describeSpace(all, name)
}

// EstimatePool implements managed.PoolEstimator.
func (m *Manager) EstimatePool(ctx context.Context, name string) (safety.Pool, error) {
	all, err := m.readStorageStatus(ctx)
	if err != nil {
		return safety.Pool{}, err
	}
	all = slices.DeleteFunc(all, func(s storage) bool { return string(s.Name) != name })
	m.subtractReserved(ctx, all)
	return describeSpace(all, name)
}

func describeSpace(all []storage, name string) (safety.Pool, error) {
	s, err := pickStorage(all, name)
	if err != nil {
		return safety.Pool{}, err
	}
	if s.IsActive == 0 {
		return safety.Pool{}, errors.New("the storage is not active on this node: see pvesm status")
	}
	return safety.Pool{Free: int64(s.Free), Capacity: int64(s.Total), IsThick: s.Type == "lvm"}, nil
}

func (m *Manager) readStorageConfig(ctx context.Context, maxAge time.Duration) ([]storage, error) {
	return m.storageConfig.Get(ctx, maxAge, func(ctx context.Context) ([]storage, error) {
		return m.fetchStorages(ctx, "/storage")
	})
}

// FindFile looks for a path, or for a snippet by its volume ID. It reads the storage's directory, because the API
// only lists snippets with Datastore.Allocate, which also permits deleting volumes.
func (m *Manager) FindFile(ctx context.Context, name string) error {
	if filepath.IsAbs(name) {
		return m.findPath(ctx, name)
	}
	storageName, file, isSnippet := strings.Cut(name, ":snippets/")
	if !isSnippet || !filepath.IsLocal(file) {
		return errors.New("that is not the volume ID of a snippet: correct the setting")
	}
	all, err := m.readStorageConfig(ctx, storageAge)
	if err != nil {
		return err
	}
	s, err := pickStorage(all, storageName)
	if err != nil {
		return err
	}
	c, _ := m.cluster.Last()
	if !s.isConfiguredOn(c.node) {
		return fmt.Errorf("enable the storage %s on this node", s.Name)
	}
	if s.IsShared != 0 {
		return nil
	}
	directory := cmp.Or(findOption(s.Directories, "snippets"), "snippets")
	return m.findPath(ctx, filepath.Join(s.Path, directory, file))
}

// diagnoseStorage warns of a token that sees no storage. Every node has at least one.
func (m *Manager) diagnoseStorage(ctx context.Context) []platform.Finding {
	if all, err := m.readStorageConfig(ctx, storageAge); err != nil || len(all) > 0 {
		return nil
	}
	return []platform.Finding{{Check: "storage", Grade: platform.GradeWarn, Fix: grantAudit,
		What: "the token sees no storage, so full storages raise no warning, and guests migrate without a check of free space and snippets"}}
}
