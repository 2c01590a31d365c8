package hypervisor

import (
	"context"
	"fmt"

	"libvirt.org/go/libvirt"
)

// QEMUVersion returns that of the installed QEMU, such as "11.1.4". It is empty with another hypervisor.
func (d *Libvirt) QEMUVersion(ctx context.Context) (string, error) {
	return callLibvirt(ctx, d, d.domainPool, "version", func(c *libvirt.Connect) (string, error) {
		kind, err := c.GetType()
		if err != nil || kind != "QEMU" {
			return "", err
		}

		version, err := c.GetVersion()
		if err != nil {
			return "", err
		}

		return formatVersion(version), nil
	})
}

// formatVersion takes libvirt's number for a version, such as 11001004.
func formatVersion(number uint32) string {
	return fmt.Sprintf("%d.%d.%d", number/1000000, number/1000%1000, number%1000)
}
