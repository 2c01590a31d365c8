package agent

import (
	"context"
	"fmt"

	"headroom/agent/hypervisor"
	"headroom/agent/hypervisor/meters"
	"headroom/agent/internal/driver/libvirt"
	"headroom/agent/platform"
	"headroom/agent/tunnel"
)

// This is the one file that knows which platforms there are.

// openDriver makes the driver of this host's platform.
func (a *Agent) openDriver() error {
	o := &a.opts
	d, err := libvirt.Open(libvirt.Options{Name: o.DriverName, Hypervisor: o.Driver, Images: o.Images, Tunnel: o.Tunnel}, a.driverOptions())
	a.driver, a.images = d, d.Images
	return err
}

// parseDefinition reads the XML of a VM that does not run yet. It is libvirt's on every platform.
func parseDefinition(xml string) (platform.Domain, error) { return hypervisor.ParseDefinition(xml) }

func connectLibvirt(ctx context.Context, o *closerStack, opts *Options, m *meters.Meters) error {
	driver, err := hypervisor.Open(ctx, hypervisor.Options{URI: opts.Config.Libvirt.URI,
		Direct:  opts.Config.Libvirt.MigrateURI != "",
		Timeout: opts.Config.Libvirt.Timeout.Duration, SharedPaths: opts.Config.Libvirt.SharedPaths,
		Facts: m.Facts, Logger: opts.Logger.With("part", "hypervisor")})
	if err != nil {
		return fmt.Errorf("open the hypervisor: %w", err)
	}
	o.add(driver.Close)
	opts.Driver, opts.DriverName, opts.Images = driver, "libvirt", driver
	opts.Tunnel = &tunnel.Destination{Folder: tunnel.DefaultFolder, Transport: hypervisor.TransportOf(opts.Config.Libvirt.URI)}
	return nil
}
