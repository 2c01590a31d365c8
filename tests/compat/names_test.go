package compat

import (
	"bytes"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/gcexportdata"
	"golang.org/x/tools/go/packages"

	"headroom/tests/compat/promised"
)

const (
	module = "headroom"
	root   = "../.."
	// namesFile has the types of the released packages, as the compiler exports them.
	namesFile    = "names.zip"
	exportSuffix = ".types"
)

var loadOnce = sync.OnceValues(func() ([]*packages.Package, error) {
	cfg := &packages.Config{
		Mode:       packages.NeedName | packages.NeedTypes | packages.NeedSyntax | packages.NeedTypesInfo,
		Dir:        root,
		BuildFlags: []string{"-tags=libvirt_dlopen"},
	}
	return packages.Load(cfg, "./agent/...", "./bpf/...", "./cmd/...", "./mesh/...", "./planner/...", "./predict/...")
})

// loadProduct returns the packages of the product: all but those in the folder tests.
func loadProduct(t *testing.T) []*packages.Package {
	t.Helper()
	all, err := loadOnce()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range all {
		for _, e := range p.Errors {
			t.Fatalf("%s: %v", p.PkgPath, e)
		}
	}
	return all
}

// isPublic reports whether another program can import a package.
func isPublic(p *packages.Package) bool {
	dirs := strings.Split(p.PkgPath, "/")
	return p.Name != "main" && !slices.Contains(dirs, "internal") && !slices.Contains(dirs, "tests")
}

// listPublic returns the packages that another program can import.
func listPublic(t *testing.T) (out []*types.Package) {
	for _, p := range loadProduct(t) {
		if isPublic(p) {
			out = append(out, p.Types)
		}
	}
	return out
}

// TestGoNames fails if a program that compiled against a release may not compile any more.
func TestGoNames(t *testing.T) {
	promised.Keep(t, namesFile, func() []byte {
		files := map[string][]byte{}
		for _, p := range listPublic(t) {
			var b bytes.Buffer
			// Without a file set the data names no folder of the machine that wrote it.
			if err := gcexportdata.Write(&b, nil, p); err != nil {
				t.Fatal(err)
			}
			files[p.Path()+exportSuffix] = b.Bytes()
		}
		return packZip(t, files)
	})
	promised.ForEach(t, namesFile, checkNames)
}

func checkNames(t *testing.T, release string, content []byte) {
	today, movedFrom := &apidiff.Module{Path: module, Packages: listPublic(t)}, movedSince[release]
	var released []*types.Package
	for name, data := range unpackZip(t, content) {
		path := strings.TrimSuffix(name, exportSuffix)
		p, err := gcexportdata.Read(bytes.NewReader(data), token.NewFileSet(), map[string]*types.Package{}, path)
		if err != nil {
			t.Fatal(err)
		}
		released = append(released, p)
	}
	for _, p := range loadProduct(t) {
		if !isPublic(p) && movedFrom[p.PkgPath] != "" { // its types are promised under their former names
			today.Packages = append(today.Packages, p.Types)
		}
	}
	for _, old := range released {
		checkMovedTypes(t, old, today.Packages, movedFrom)
	}
	today.Packages = undoMoves(t, today.Packages, movedFrom)
	for _, c := range apidiff.ModuleChanges(&apidiff.Module{Path: module, Packages: released}, today).Changes {
		if !c.Compatible {
			promised.ReportBroken(t, c.Message)
		}
	}
}

// movedSince has for a release the packages to which types have moved since, and where they were.
var movedSince = map[string]map[string]string{
	"0.1.0": {
		"headroom/agent/platform":               "headroom/agent/hypervisor",
		"headroom/agent/internal/thishost/view": "headroom/agent/socket",
	},
	"0.2.0": regrouped, "0.3.0": regrouped, "0.4.0": regrouped,
	"0.5.0": {
		"headroom/agent/internal/analysis/queries": "headroom/agent/internal/history/queries",
		"headroom/agent/internal/capacityapi":      "headroom/agent/internal/maintenance/services",
	},
}

// regrouped has the internal packages whose types appear in exported names, with their released paths.
var regrouped = map[string]string{
	"headroom/agent/internal/thishost/view":       "headroom/agent/internal/view",
	"headroom/agent/internal/maintenance/offline": "headroom/agent/internal/offline",
	"headroom/agent/internal/analysis/queries":    "headroom/agent/internal/lookback",
	"headroom/agent/internal/capacityapi":         "headroom/agent/internal/rooms",
}

// undoMoves gives the packages of movedFrom their former paths until the test ends, and returns the
// others. apidiff takes a type of another package for another type, though an alias makes it the same.
func undoMoves(t *testing.T, today []*types.Package, movedFrom map[string]string) []*types.Package {
	return slices.DeleteFunc(today, func(p *types.Package) bool {
		former, hasMoved := movedFrom[p.Path()]
		if hasMoved {
			saved := *p
			*p = *types.NewPackage(former, p.Name())
			t.Cleanup(func() { *p = saved })
		}
		return hasMoved
	})
}

// checkMovedTypes compares the types that have left an alias behind with what they were.
func checkMovedTypes(t *testing.T, old *types.Package, today []*types.Package, movedFrom map[string]string) {
	i := slices.IndexFunc(today, func(p *types.Package) bool { return p.Path() == old.Path() })
	if i < 0 {
		return
	}
	for _, name := range old.Scope().Names() {
		alias, ok := today[i].Scope().Lookup(name).(*types.TypeName)
		if !ok || !alias.IsAlias() || !alias.Exported() {
			continue
		}
		now, ok := types.Unalias(alias.Type()).(*types.Named)
		if !ok || movedFrom[now.Obj().Pkg().Path()] != old.Path() {
			continue
		}
		for _, c := range apidiff.Changes(old, now.Obj().Pkg()).Changes {
			subject := strings.TrimLeft(c.Message, "(*")
			if rest, isAbout := strings.CutPrefix(subject, name); !c.Compatible && isAbout && strings.ContainsAny(rest[:1], ".:)") {
				promised.ReportBroken(t, c.Message)
			}
		}
	}
}
