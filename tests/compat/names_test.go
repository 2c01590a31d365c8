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
	namesFile    = "testdata/names.zip"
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
	return p.Name != "main" && !slices.Contains(strings.Split(p.PkgPath, "/"), "internal")
}

// TestGoNames fails if a program that compiled against the release may not compile any more.
func TestGoNames(t *testing.T) {
	today := &apidiff.Module{Path: module}
	for _, p := range loadProduct(t) {
		if isPublic(p) {
			today.Packages = append(today.Packages, p.Types)
		}
	}
	if promised.IsRelease() {
		files := map[string][]byte{}
		for _, p := range today.Packages {
			var b bytes.Buffer
			// Without a file set the data names no folder of the machine that wrote it.
			if err := gcexportdata.Write(&b, nil, p); err != nil {
				t.Fatal(err)
			}
			files[p.Path()+exportSuffix] = b.Bytes()
		}
		writeZip(t, namesFile, files)
	}
	var released []*types.Package
	for name, data := range readZip(t, namesFile) {
		path := strings.TrimSuffix(name, exportSuffix)
		p, err := gcexportdata.Read(bytes.NewReader(data), token.NewFileSet(), map[string]*types.Package{}, path)
		if err != nil {
			t.Fatal(err)
		}
		released = append(released, p)
	}
	for _, c := range apidiff.ModuleChanges(&apidiff.Module{Path: module, Packages: released}, today).Changes {
		if !c.Compatible {
			promised.ReportBroken(t, c.Message)
		}
	}
}
