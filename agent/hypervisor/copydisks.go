package hypervisor

import (
	"fmt"
	"strings"

	"libvirt.org/go/libvirt"
)

// addDisks lets libvirt copy disks too. If an image has another name at the destination, the
// VM's descriptions must say so: that of the running VM, and that for its next start.
func addDisks(dom *libvirt.Domain, params *libvirt.DomainMigrateParameters, r *MigrateRequest) error {
	if len(r.Disks) == 0 {
		return nil
	}
	params.DisksURISet, params.DisksURI = true, r.DisksURI
	params.MigrateDisksSet = true
	renamed := false
	for _, disk := range r.Disks {
		params.MigrateDisks = append(params.MigrateDisks, disk.Target)
		renamed = renamed || disk.From != disk.To
	}
	if !renamed {
		return nil
	}
	describe := func(flags libvirt.DomainXMLFlags) (string, error) {
		text, err := dom.GetXMLDesc(flags | libvirt.DOMAIN_XML_SECURE | libvirt.DOMAIN_XML_MIGRATABLE)
		if err != nil {
			return "", err
		}
		return renameImages(text, r.Disks)
	}
	var err error
	if params.DestXML, err = describe(0); err != nil {
		return err
	}
	if params.PersistXML, err = describe(libvirt.DOMAIN_XML_INACTIVE); err != nil {
		return err
	}
	params.DestXMLSet, params.PersistXMLSet = true, true
	return nil
}

// escapeXML escapes a text as libvirt does.
var escapeXML = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "'", "&apos;", `"`, "&quot;")

// renameImages replaces the paths of disks in a description that libvirt has written.
func renameImages(text string, disks []CopiedDisk) (string, error) {
	var pairs []string
	for _, disk := range disks {
		from, to := "<source file='"+escapeXML.Replace(disk.From)+"'", "<source file='"+escapeXML.Replace(disk.To)+"'"
		if n := strings.Count(text, from); n != 1 {
			return "", fmt.Errorf("disk %s (%s) is in the VM's description %d times: if its definition was changed, restart the VM first",
				disk.Target, disk.From, n)
		}
		pairs = append(pairs, from, to)
	}
	return strings.NewReplacer(pairs...).Replace(text), nil
}
