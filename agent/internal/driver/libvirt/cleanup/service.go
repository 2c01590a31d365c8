package cleanup

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"headroom/agent/hypervisor"
	"headroom/agent/images"
	"headroom/agent/internal/cluster/hostcall"
	"headroom/agent/internal/cluster/hosts"
	"headroom/agent/internal/support/journalmap"
	"headroom/agent/internal/support/keylock"
	"headroom/planner"
)

// Storage is what the Service needs of hypervisor.Libvirt.
type Storage interface {
	IdentifyImage(ctx context.Context, path string) (string, error)
	ReadModTime(ctx context.Context, path string) (time.Time, error)
	MeasureFile(ctx context.Context, path string) (hypervisor.FileSizes, error)
	MayBeRemote(ctx context.Context, path string) (bool, error)
	InspectFiles(ctx context.Context, id string) ([]hypervisor.DomainFile, error)
	FindOverlays(ctx context.Context, path string) ([]string, error)
	FindImageUsers(ctx context.Context, path string) ([]hypervisor.ImageUser, error)
	FindExportUsers(ctx context.Context, name string, length int64, images []string) ([]hypervisor.ImageUser, error)
}

// Keeper is what the Service needs of images.Keeper.
type Keeper interface {
	List() []images.Record
	Discard(ctx context.Context, image images.Image) error
}

// Options is what a Service is made from.
type Options struct {
	Storage  Storage
	Keeper   Keeper
	Journal  journalmap.Journal
	Mesh     hostcall.Transport // nil: the host stands alone
	Hosts    *hosts.Inventory
	HostName func(planner.HostID) string
	// Settle updates the Keeper with the migrations that have ended.
	Settle func(context.Context) error
	// IsSending reports whether any VM is leaving this host.
	IsSending   func() bool
	NoteDeleted func(path string)
	Logger      *slog.Logger
}

// Service is safe for concurrent use.
type Service struct {
	opts   Options
	ledger *journalmap.Map[fileKey, entry]
	// deleting is held for a path while its deletion is checked and carried out.
	deleting  keylock.Set
	departing sync.Mutex // held while the files of an outgoing VM are recorded

	mu       sync.Mutex
	refusals map[string]refusal // by path; guarded by mu
}

// Open reads the ledger.
func Open(o Options) (*Service, error) {
	ledger, err := journalmap.Open[fileKey, entry](o.Journal, ledgerPrefix)
	if err != nil {
		return nil, fmt.Errorf("read the lineage of disk images: %w", err)
	}
	return &Service{opts: o, ledger: ledger, refusals: map[string]refusal{}}, nil
}
