package driver

import (
	"context"

	"headroom/agent/api"
	"headroom/agent/ceph"
	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/agent/storage"
	"headroom/internal/guestcmd"
	"headroom/internal/guestspec"
	"headroom/internal/ha"
	"headroom/planner"
	"headroom/planner/packing"
)

// Features are what only some platforms have. A field is nil where the platform lacks it.
// They do not change while the agent runs.
type Features struct {
	HA           Evacuator
	Protection   ProtectionReporter
	RuleCommands RuleCommandFinder
	Members      MemberReporter
	Restarts     RestartAdvisor
	// Ceph asks the Ceph cluster that the platform manages.
	Ceph ceph.Source

	CephProber    storage.CephProber
	Definitions   DefinitionComparer
	Files         safety.FileJudge
	Images        ImageCleaner
	Prerequisites MigrationChecker
	Switchovers   SwitchoverWatcher
	Starts        StartGuard
	// CounterPoller decides from the VMs' activity whose counters Driver.ReadCounters reads anew.
	CounterPoller *platform.CounterPoller
}

// SwitchoverWatcher is for a driver whose copies go through the agent.
type SwitchoverWatcher interface {
	// IsSwitchoverStalled reports whether a migration from or to this host seems to wait for the flush of its disks.
	// The end of its connection could then leave the VM paused for good.
	IsSwitchoverStalled(ctx context.Context) bool
}

// StartGuard keeps a VM from becoming the second writer of a disk.
type StartGuard interface {
	// FindDiskWriter asks the other hosts about the disks in a definition. It returns nil unless one has proven to use any.
	FindDiskWriter(ctx context.Context, definition string) (*api.DiskWriter, error)
}

// Evacuator describes an HA manager with a maintenance mode.
type Evacuator interface {
	// DescribeEvacuation asks the platform what that mode would do with this host now; nil: it would move no guest.
	DescribeEvacuation(ctx context.Context) (*packing.Evacuation, error)
	// DescribeHA returns what is last known of that manager, and of the running guests; nil: it has no guests.
	DescribeHA() (*ha.Manager, map[planner.VMID]ha.GuestFacts)
}

// ProtectionReporter knows the backups and replicas of guests.
type ProtectionReporter interface {
	// ListProtectionGaps returns what the guests of this host lack. It does not wait.
	ListProtectionGaps() []safety.Gap
	// ListReplicas returns those of a guest of this host, given by its Domain.Reference. It does not wait.
	ListReplicas(reference string) []guestspec.Replica
	// ListDueBackups returns the next run of each job that backs up a guest of this host, and the runs under way.
	ListDueBackups(context.Context) ([]api.DueBackup, error)
}

// MemberReporter is for a platform that knows which of its hosts are online.
type MemberReporter interface {
	// DescribeMembers returns what the platform has last said; nil: it does not answer, or has no cluster.
	DescribeMembers() *platform.Members
}

// RestartAdvisor is for a platform on which an operator can start the guests of a failed host elsewhere.
type RestartAdvisor interface {
	// DescribeRestarts returns the values of a shell script, which checks again before each start. It asks nobody.
	DescribeRestarts(platform.Restarts) (*guestcmd.Restarts, error)
	// ReadRules returns a guest of any host with nothing but its present rules, and the signs of Terraform in them.
	ReadRules(reference, name string) platform.Domain
	// AdviseOnLock and AdviseOnMedia say in sentences how to free a guest whose node is powered off; empty: nothing
	// can be said.
	AdviseOnLock(failedNode string, guest platform.Restart, lock string) string
	AdviseOnMedia(failedNode string, guest platform.Restart) string
}

// RuleCommandFinder is for a platform that may keep the rules where only an operator can change them.
type RuleCommandFinder interface {
	// FindRuleCommand says how to give a guest the rules of other metadata. It asks nobody.
	FindRuleCommand(dom *platform.Domain, changed *platform.Metadata) (api.RuleCommand, error)
}

// DefinitionComparer tells what a VM which does not run yet would lack on this host.
type DefinitionComparer interface {
	// CompareDefinition returns why the VM could not start here, and the sources of those of its disks that
	// this host does not have.
	CompareDefinition(ctx context.Context, need planner.Need) (problems, missingDisks []string)
}

// ImageCleaner lists and deletes the disk images that migrations leave behind.
type ImageCleaner interface {
	ListImages() []api.Image
	// DeleteImage needs the confirmation of the other hosts, unless force is set.
	// The error wraps api.ErrNotFound or api.ErrConflict.
	DeleteImage(ctx context.Context, path string, force bool) error
}

// MigrationChecker checks the prerequisites that live migrations have on the host.
type MigrationChecker interface {
	// CheckMigrations returns why no running VM can leave or arrive. It does not wait.
	CheckMigrations() error
}
