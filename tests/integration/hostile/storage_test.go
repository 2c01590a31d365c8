package hostile

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"headroom/agent/libvirt/hypervisor"
	"headroom/agent/platform"
)

// Files of the attacked host, with their content.
const (
	secretFile = "secret"        // outside of the pool
	victimDisk = "pool/db.raw"   // of its VM db
	baseImage  = "pool/base.raw" // which any VM may read
	fileText   = "the data of the attacked host"
)

// mockStorage stands in for the storage of libvirt. It has one pool in a temporary directory, and does what the agent
// asks without checks of its own.
type mockStorage struct {
	// The methods that are not replaced below need no libvirtd, or are not reached.
	*hypervisor.Libvirt
	dir string

	created   sync.Map // the hypervisor.Volume at each path
	versioned sync.Map // the paths whose modification time was read
}

func newMockStorage(t *testing.T) *mockStorage {
	m := &mockStorage{dir: t.TempDir()}
	err := os.Mkdir(m.path("pool"), 0o700)
	for _, name := range []string{secretFile, victimDisk, baseImage} {
		err = errors.Join(err, os.WriteFile(m.path(name), []byte(fileText), 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func (m *mockStorage) path(name string) string { return m.dir + "/" + name }

func (m *mockStorage) FindPool(_ context.Context, dir string) (hypervisor.Pool, error) {
	if dir != m.path("pool") && dir != "default" {
		return hypervisor.Pool{}, hypervisor.ErrNoPool
	}
	return hypervisor.MeasureDirectory(m.path("pool"))
}

func (m *mockStorage) MeasureFile(_ context.Context, path string) (hypervisor.FileSizes, error) {
	info, err := os.Stat(path)
	if err != nil {
		return hypervisor.FileSizes{}, err
	}
	return hypervisor.FileSizes{Length: info.Size(), Allocated: info.Size()}, nil
}

func (m *mockStorage) IdentifyImage(_ context.Context, path string) (string, error) {
	_, err := os.Stat(path)
	return path, err
}

func (m *mockStorage) FindImageUsers(_ context.Context, path string) ([]hypervisor.ImageUser, error) {
	return []hypervisor.ImageUser{{VMName: "db", Writes: path == m.path(victimDisk)}}, nil
}

func (m *mockStorage) CreateVolume(_ context.Context, path string, v hypervisor.Volume) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	m.created.Store(path, v)
	return errors.Join(f.Truncate(v.Size), f.Close())
}

// findCreated returns the zero value if no volume was created at the path.
func (m *mockStorage) findCreated(path string) hypervisor.Volume {
	stored, _ := m.created.Load(path)
	volume, _ := stored.(hypervisor.Volume)
	return volume
}

func (m *mockStorage) ReadModTime(_ context.Context, path string) (time.Time, error) {
	m.versioned.Store(path, true)
	info, err := os.Stat(path)
	if err != nil {
		return time.Time{}, err
	}
	return info.ModTime(), nil
}

// isInLedger reports whether the agent has recorded a lineage for a file. Only the ledger reads modification times.
func (m *mockStorage) isInLedger(path string) bool {
	_, isRead := m.versioned.Load(path)
	return isRead
}

func (m *mockStorage) WriteVolume(_ context.Context, path string, content hypervisor.Content) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(content(func(offset int64, data []byte) error {
		_, err := f.WriteAt(data, offset)
		return err
	}), f.Close())
}

func (m *mockStorage) DeleteImage(_ context.Context, path string) error { return os.Remove(path) }

func (m *mockStorage) ListStateFiles(definition string) ([]hypervisor.StateFile, error) {
	files, err := m.Libvirt.ListStateFiles(definition)
	for i := range files {
		files[i].Path = m.path(filepath.Base(files[i].Path))
	}
	return files, err
}

func (m *mockStorage) WriteStateFile(ctx context.Context, path string, length int64, content hypervisor.Content) error {
	return errors.Join(os.WriteFile(path, make([]byte, length), 0o600), m.WriteVolume(ctx, path, content))
}

func (m *mockStorage) DeleteStateFile(_ context.Context, path string) error {
	return os.RemoveAll(path)
}
func (m *mockStorage) CheckStateFile(context.Context, string, string) error { return nil }
func (m *mockStorage) ValidateDefinition(context.Context, string) error     { return nil }

func (m *mockStorage) Lookup(context.Context, string) (platform.Domain, bool, error) {
	return platform.Domain{}, false, nil
}

func (m *mockStorage) LookupState(ctx context.Context, id string) (platform.Domain, bool, error) {
	return m.Lookup(ctx, id)
}
