package hypervisor

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Arrival is what a host has agreed to take in: a VM of another host, with at most this
// memory and as many vCPUs, and with these disks and networks.
type Arrival struct {
	ID, Name  string
	MemoryMiB float64
	VCPUs     int
	Disks     []Disk
	Networks  []string
	// SharedPaths are folders whose files any VM may use, as in Options.
	SharedPaths []string
}

// CopiedDisks returns the disks that are copied to this host.
func (a *Arrival) CopiedDisks() []Disk { return copiedDisks(a.Disks) }

func copiedDisks(all []Disk) []Disk {
	return slices.DeleteFunc(slices.Clone(all), func(disk Disk) bool { return disk.Image == nil })
}

// bannedElements give a VM something of the host that no path in its description shows.
var bannedElements = []string{"hostdev", "filesystem", "shmem", "smartcard", "launchSecurity"}

// portDevices can be connected to the network of the host instead of a file or terminal.
var portDevices = []string{"serial", "parallel", "console", "channel", "redirdev", "rng", "backend", "tpm"}

// freeTexts are elements and attributes whose values may have a slash but are not paths.
var freeTexts = []string{"cmdline", "partition", "sysinfo/bios/entry", "sysinfo/system/entry", "sysinfo/baseBoard/entry", "clock/timezone", "graphics/passwd"}

// CheckDescription checks what another host sends to libvirtd about the VM: its description,
// or a migration cookie, which can have a second one. That host may be hostile, and libvirtd
// is root. So everything that looks like a path must be known, and everything that is not
// known to be harmless is an error.
func (a *Arrival) CheckDescription(text string) error {
	dec := xml.NewDecoder(strings.NewReader(text))
	var open []string // elements around the present one
	var kinds []string
	begin := int64(0)
	for {
		start := dec.InputOffset()
		token, err := dec.RawToken()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return fmt.Errorf("its description cannot be read: %w", err)
		}
		switch t := token.(type) {
		case xml.StartElement:
			if t.Name.Local == "domain" && !slices.Contains(open, "domain") {
				begin = start
			}
			open, kinds = append(open, t.Name.Local), append(kinds, attribute(t, "type"))
			if t.Name.Local == "metadata" && slices.Contains(open, "domain") {
				if err := skipElement(dec); err != nil {
					return err
				}
				open, kinds = open[:len(open)-1], kinds[:len(kinds)-1]
				continue
			}
			if err := a.checkElement(t, open, kinds); err != nil {
				return err
			}
		case xml.EndElement:
			if len(open) == 0 || open[len(open)-1] != t.Name.Local {
				return errors.New("its description has an element that does not end")
			}
			open, kinds = open[:len(open)-1], kinds[:len(kinds)-1]
			if t.Name.Local == "domain" && !slices.Contains(open, "domain") {
				if err := a.checkDomain(text[begin:dec.InputOffset()]); err != nil {
					return err
				}
			}
		case xml.CharData:
			if err := a.checkValue(string(t), open, kinds); err != nil {
				return err
			}
		case xml.Directive:
			return errors.New("its description has a document type") // could define other texts
		}
	}
	if len(open) > 0 {
		return errors.New("its description ends early")
	}
	return nil
}

// skipElement reads up to the end of the element that has just begun.
func skipElement(dec *xml.Decoder) error {
	for depth := 1; depth > 0; {
		token, err := dec.RawToken()
		if err != nil {
			return fmt.Errorf("its metadata cannot be read: %w", err)
		}
		switch token.(type) {
		case xml.StartElement:
			depth++
		case xml.EndElement:
			depth--
		case xml.Directive:
			return errors.New("its metadata has a document type")
		}
	}
	return nil
}

func attribute(t xml.StartElement, name string) string {
	for _, a := range t.Attr {
		if a.Name.Local == name && a.Name.Space == "" {
			return a.Value
		}
	}
	return ""
}

func (a *Arrival) checkElement(t xml.StartElement, open, kinds []string) error {
	name := t.Name.Local
	switch {
	case t.Name.Space != "": // such as qemu:commandline
		return fmt.Errorf("it has the element %s:%s, which only a VM of this host may have", t.Name.Space, name)
	case slices.Contains(bannedElements, name):
		return fmt.Errorf("it has the element %s, which gives it something of this host", name)
	case slices.Contains([]string{"tcp", "udp"}, attribute(t, "type")) && slices.Contains(portDevices, name):
		return fmt.Errorf("its %s opens a network connection or port of this host; to migrate it, set libvirt.migrate_uri", name)
	case name == "seclabel" && (attribute(t, "type") == "none" || attribute(t, "type") == "static"):
		return errors.New("it chooses its own security label")
	}
	for _, at := range t.Attr {
		if at.Name.Space == "xmlns" { // elements with such a prefix are refused
			continue
		}
		if at.Name.Local == "xmlns" {
			return fmt.Errorf("its element %s has a name space", name)
		}
		if err := a.checkValue(at.Value, append(slices.Clone(open), at.Name.Local), kinds); err != nil {
			return err
		}
	}
	return nil
}

// checkValue checks a text or an attribute. libvirtd also accepts relative paths, so every
// value with a slash counts as one.
func (a *Arrival) checkValue(value string, where, kinds []string) error {
	value = strings.TrimSpace(value)
	if !strings.Contains(value, "/") {
		return nil
	}
	place := strings.Join(where, "/")
	if slices.ContainsFunc(freeTexts, func(end string) bool { return strings.HasSuffix(place, "/"+end) }) ||
		len(where) > 1 && slices.Contains([]string{"title", "description"}, where[len(where)-1]) {
		return nil
	}
	if a.allowsPath(value, place, kinds) {
		return nil
	}
	return fmt.Errorf("it uses %q (%s), which was not checked for its lease; if every host has that file and any VM may use it, add its folder to libvirt.shared_paths on the destination", value, place)
}

// allowsPath reports whether the VM may use a path at that place of its description.
func (a *Arrival) allowsPath(value, place string, kinds []string) bool {
	if strings.Contains(place, "/disk/") {
		for _, d := range a.Disks {
			if _, name, network := strings.Cut(d.Source, ":"); value == d.Source || network && value == name {
				return true
			}
		}
		return false
	}
	if path.Clean(value) != value || !path.IsAbs(value) {
		return false
	}
	switch {
	case strings.HasSuffix(place, "/devices/emulator"):
		return isEmulator(value)
	case strings.HasSuffix(place, "/os/loader"), strings.HasSuffix(place, "/os/nvram/template"):
		return isWithin(value, "/usr/share") || isWithin(value, a.SharedPaths...)
	case strings.HasSuffix(place, "/os/nvram"):
		return strings.HasPrefix(value, "/var/lib/libvirt/qemu/nvram/"+a.Name+"_") && path.Dir(value) == "/var/lib/libvirt/qemu/nvram"
	case strings.HasSuffix(place, "/rng/backend"):
		return slices.Contains([]string{"/dev/urandom", "/dev/random", "/dev/hwrng"}, value)
	case strings.HasSuffix(place, "/tty") && kinds[len(kinds)-1] == "pty",
		strings.HasSuffix(place, "/source/path") && kinds[len(kinds)-2] == "pty":
		return isWithin(value, "/dev/pts") // libvirt opens a new terminal
	case strings.HasSuffix(place, "/channel/source/path") && a.isOwnChannel(value),
		strings.Contains(place, "/devices/serial/") && a.isOwnLog(value), strings.Contains(place, "/devices/console/") && a.isOwnLog(value):
		return true
	}
	return isWithin(value, a.SharedPaths...)
}

// channelFolder matches the folder that libvirt makes for the channels of a VM, with the
// VM's short name.
var channelFolder = regexp.MustCompile(`^/(?:var/lib|run)/libvirt/qemu/channel/(?:target/domain-)?[0-9]+-([^/]+)/[^/]+$`)

// isOwnChannel reports whether a path is that of a channel that libvirt makes for this VM.
// With that of another VM, the two could talk to each other.
func (a *Arrival) isOwnChannel(file string) bool {
	const shortName = 20 // bytes
	found := channelFolder.FindStringSubmatch(file)
	return found != nil && found[1] == a.Name[:min(len(a.Name), shortName)]
}

// isOwnLog reports whether a file is in libvirt's folder for logs and named after this VM.
func (a *Arrival) isOwnLog(file string) bool {
	return path.Dir(file) == "/var/log/libvirt/qemu" && strings.HasPrefix(path.Base(file), a.Name+".")
}

// isEmulator reports whether a path is that of a QEMU which only root can have installed
// on this host.
func isEmulator(file string) bool {
	real, err := filepath.EvalSymlinks(file)
	if err != nil || !strings.Contains(filepath.Base(real), "qemu") {
		return false
	}
	info, err := os.Stat(real)
	if err != nil || !info.Mode().IsRegular() || info.Mode().Perm()&0o022 != 0 {
		return false
	}
	var fs unix.Statfs_t
	owner, ok := info.Sys().(*syscall.Stat_t)
	return ok && owner.Uid == 0 && unix.Statfs(real, &fs) == nil && !sharedFileSystems[int64(fs.Type)] //nolint:unconvert // its type differs between architectures
}

// checkDomain compares a description with the lease.
func (a *Arrival) checkDomain(text string) error {
	d, err := parseDomain(text)
	switch {
	case err != nil:
		return err
	case d.ID != a.ID || d.Name != a.Name:
		return fmt.Errorf("it is VM %s (%s), but the lease is for %s (%s)", d.Name, d.ID, a.Name, a.ID)
	case d.MaxMemoryMiB > a.MemoryMiB+1:
		return fmt.Errorf("it has %.0f MiB of memory, but the lease is for %.0f; if its definition was changed, restart it first", d.MaxMemoryMiB, a.MemoryMiB)
	case d.VCPUs > a.VCPUs:
		return fmt.Errorf("it has %d vCPUs, but the lease is for %d; if its definition was changed, restart it first", d.VCPUs, a.VCPUs)
	case !d.Migratable:
		return errors.New(d.MigrationBlocker)
	}
	for _, disk := range d.Disks {
		same := func(known Disk) bool {
			// The image that was made for a copy has the format of the lease.
			return disk.Source == known.Source && disk.Pool == known.Pool && (known.Image == nil || disk.Image != nil && disk.Image.Format == known.Image.Format)
		}
		if disk.Source != "" && !slices.ContainsFunc(a.Disks, same) {
			return fmt.Errorf("disk %s (%s) was not checked for the lease; if its definition was changed, restart it first", disk.Target, disk.Source)
		}
	}
	for _, network := range d.Networks {
		if !slices.Contains(a.Networks, network) {
			return fmt.Errorf("network %s was not checked for the lease; if its definition was changed, restart it first", network)
		}
	}
	return nil
}
