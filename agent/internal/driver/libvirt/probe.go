package libvirt

import (
	"context"
	"errors"
	"time"

	"headroom/agent/hypervisor"
	"headroom/agent/internal/sharedstorage"
)

var (
	_ sharedstorage.CephProber = (*Driver)(nil)
	_ sharedstorage.CephProber = (*hypervisor.Libvirt)(nil)
)

// ProbeCephPool implements sharedstorage.CephProber.
func (d *Driver) ProbeCephPool(ctx context.Context, vm, target string, timeout time.Duration) (isAnswered bool, err error) {
	if prober, ok := d.hv.(sharedstorage.CephProber); ok {
		return prober.ProbeCephPool(ctx, vm, target, timeout)
	}
	return false, errors.ErrUnsupported
}
