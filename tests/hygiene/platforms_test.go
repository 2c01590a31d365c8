package hygiene

import (
	"go/ast"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	drivers    = "agent/internal/driver"
	openerFile = "agent/platforms.go"
	// installer prepares a platform before any agent runs on it, in a file of that name.
	installer = "cmd/headroom/internal/install"
)

var managerName = regexp.MustCompile(`(?i)incus|proxmox`)

// libvirtUsers may import agent/hypervisor: libvirt's driver, the packages that it joins, and the commands about
// libvirt. They were released under these paths.
var libvirtUsers = []string{drivers + "/libvirt", "agent/hypervisor", "agent/migration", "agent/tunnel", "agent/images", "agent/hook",
	openerFile, "agent/simulation.go", "agent/socket/images.go", "cmd/headroom/hook.go",
	"cmd/headroom/internal/doctor/libvirt.go", "cmd/headroom/internal/doctor/peers.go"}

// readersOfExports read the files that managers export, or their API, on any platform.
var readersOfExports = []string{"cmd/headroom/internal/series", "cmd/headroom/internal/recorded/source.go", "cmd/headroom/agentless.go"}

// TestPlatformsStayInTheirDrivers checks imports, names and texts. Comments may name a platform.
func TestPlatformsStayInTheirDrivers(t *testing.T) {
	for _, p := range loadPackages(t) {
		if isWithin(dirOf(p), "tests") {
			continue
		}
		for _, f := range p.Syntax {
			file := path.Join(dirOf(p), filepath.Base(fset.Position(f.Pos()).Filename))
			isIn := func(places ...string) bool {
				return slices.ContainsFunc(places, func(d string) bool { return isWithin(file, d) })
			}
			ast.Inspect(f, func(n ast.Node) bool {
				var text string
				switch n := n.(type) {
				case *ast.Ident:
					text = n.Name
				case *ast.BasicLit:
					text = n.Value
				}
				name := strings.ToLower(managerName.FindString(text))
				switch {
				case name != "" && !isIn(openerFile, drivers+"/"+name, installer+"/"+name+".go") && !isIn(readersOfExports...),
					text == `"headroom/agent/hypervisor"` && !isIn(libvirtUsers...),
					strings.HasPrefix(text, `"headroom/`+drivers+"/") && !isIn(openerFile, drivers):
					t.Errorf("%s has %.60s: only a driver and %s may know of a platform", file, text, openerFile)
				}
				return true
			})
		}
	}
}
