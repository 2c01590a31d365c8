package hypervisor

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"libvirt.org/go/libvirt"
)

// Relocation says where the destination has a file of a VM.
type Relocation struct {
	From, To string // paths
	Pool     string // set if a definition names the file as a volume
	IsDevice bool
}

// addDisks lets libvirt copy disks too. If a file has another path at the destination, the
// VM's descriptions must say so: that of the running VM, and that for its next start.
func addDisks(dom *libvirt.Domain, params *libvirt.DomainMigrateParameters, r *MigrateRequest) error {
	migrations := slices.Clone(r.Relocations)
	for _, disk := range r.Disks {
		params.DisksURISet, params.DisksURI = true, r.DisksURI
		params.MigrateDisksSet = true
		params.MigrateDisks = append(params.MigrateDisks, disk.Target)
		migrations = append(migrations, Relocation{From: disk.From, To: disk.To})
	}
	if !slices.ContainsFunc(migrations, func(m Relocation) bool { return m.From != m.To || m.Pool != "" }) {
		return nil
	}
	const flags = libvirt.DOMAIN_XML_SECURE | libvirt.DOMAIN_XML_MIGRATABLE
	live, err := dom.GetXMLDesc(flags)
	if err != nil {
		return err
	}
	saved, err := dom.GetXMLDesc(flags | libvirt.DOMAIN_XML_INACTIVE)
	if err != nil {
		return err
	}
	if err := checkDisksNamed(replaceVolumes(saved, migrations), r.Disks); err != nil {
		return err
	}
	if r.Incremental { // libvirt does not see that a volume exists at the destination, and refuses to create it
		live = replaceVolumes(live, migrations)
	}
	params.DestXMLSet, params.DestXML = true, Relocate(live, migrations)
	params.PersistXMLSet, params.PersistXML = true, Relocate(saved, migrations)
	return nil
}

// checkDisksNamed returns an error if a definition names a disk that gets another path more than once.
func checkDisksNamed(text string, disks []CopiedDisk) error {
	for _, disk := range disks {
		n := strings.Count(text, formatAttribute(fileSource, disk.From)) + strings.Count(text, formatAttribute(deviceSource, disk.From))
		if n > 1 && disk.From != disk.To {
			return fmt.Errorf("disk %s (%s) is in the VM's description %d times: if its definition was changed, restart the VM first",
				disk.Target, disk.From, n)
		}
	}
	return nil
}

// escapeXML escapes a text as libvirt does.
var escapeXML = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "'", "&apos;", `"`, "&quot;")

// What precedes a path in the XML that libvirt writes.
const (
	fileSource   = "<source file"
	deviceSource = "<source dev"
	memorySource = "<memory snapshot='external' file"
)

func formatAttribute(name, value string) string { return name + "='" + escapeXML.Replace(value) + "'" }

func formatVolume(pool, path string) string {
	return formatAttribute("<source pool", pool) + formatAttribute(" volume", filepath.Base(path))
}

// Relocate replaces the paths of files in the definition of a VM or a snapshot that libvirt has written.
func Relocate(text string, migrations []Relocation) string {
	var pairs []string
	for _, m := range migrations {
		for _, name := range []string{fileSource, deviceSource, memorySource} {
			pairs = append(pairs, formatAttribute(name, m.From), formatAttribute(name, m.To))
		}
		if m.Pool != "" {
			pairs = append(pairs, formatVolume(m.Pool, m.From), formatVolume(m.Pool, m.To))
		}
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// replaceVolumes names the volumes among the files by their paths on this host.
func replaceVolumes(text string, migrations []Relocation) string {
	disks := strings.SplitAfter(text, "<disk ")
	for _, m := range migrations {
		kind, source := "file", fileSource
		if m.IsDevice {
			kind, source = "block", deviceSource
		}
		volume := formatVolume(m.Pool, m.From)
		for i := range disks {
			rest, isVolume := strings.CutPrefix(disks[i], "type='volume'")
			if isVolume && strings.Contains(rest, volume) {
				disks[i] = formatAttribute("type", kind) + strings.Replace(rest, volume, formatAttribute(source, m.From), 1)
			}
		}
	}
	return strings.Join(disks, "")
}
