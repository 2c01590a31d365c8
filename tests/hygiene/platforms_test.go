package hygiene

import (
	"go/ast"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const (
	openerFile = "agent/platforms.go"
	// installer prepares a platform before any agent runs on it, in a file of that name.
	installer = "cmd/headroom/install"
	// packageNames lists the platforms' packages for an update over ssh, in which no driver takes part.
	packageNames = "cmd/headroom/rolling/apt/packages.go"
	// guestCommands stop and start guests over ssh. The workstation builds them, because it runs no text of a driver.
	guestCommands = "internal/guestcmd/guest.go"
	// testedVersions serves both the drivers and that update.
	testedVersions = "internal/tested"
)

var managerName = regexp.MustCompile(`(?i)incus|proxmox`)

// readersOfExports read the files that managers export, or their API, on any platform.
var readersOfExports = places{"cmd/headroom/series", "cmd/headroom/recorded/source.go", "cmd/headroom/agentless.go"}

// TestPlatformsStayInTheirDrivers checks names and texts. Comments may name a platform.
func TestPlatformsStayInTheirDrivers(t *testing.T) {
	for _, p := range loadPackages(t) {
		if isWithin(dirOf(p), "tests") {
			continue
		}
		for _, f := range p.Syntax {
			file := path.Join(dirOf(p), filepath.Base(fset.Position(f.Pos()).Filename))
			ast.Inspect(f, func(n ast.Node) bool {
				var text string
				switch n := n.(type) {
				case *ast.Ident:
					text = n.Name
				case *ast.BasicLit:
					text = n.Value
				}
				name := strings.ToLower(managerName.FindString(text))
				knowers := append(places{openerFile, packageNames, guestCommands, testedVersions, "agent/" + name,
					installer + "/" + name + ".go"}, readersOfExports...)
				if name != "" && !knowers.contains(file) {
					t.Errorf("%s has %.60s: only a driver and %s may know of a platform", file, text, openerFile)
				}
				return true
			})
		}
	}
}
