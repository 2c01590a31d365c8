package libvirt

import (
	"headroom/agent/hypervisor/simulated"
	"headroom/agent/internal/driver/libvirt/transfer"
	"headroom/agent/migration"
	"headroom/agent/platform"
)

// The driver finds these methods of a simulated host by type assertion.
var (
	_ selfCopier            = (*simulated.Driver)(nil)
	_ migration.Staging     = (*simulated.Driver)(nil)
	_ transfer.Pools        = (*simulated.Driver)(nil)
	_ platform.DiskMeter    = (*simulated.Driver)(nil)
	_ platform.StorageMeter = (*simulated.Driver)(nil)
)
