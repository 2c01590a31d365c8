package hygiene

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"unicode/utf8"

	"golang.org/x/tools/go/packages"

	"headroom/tests/require"
)

const module = "headroom"

// loader returns all packages of the module.
type loader func() ([]*packages.Package, error)

var (
	fset = token.NewFileSet()

	loadWithImports = newLoader(packages.NeedName | packages.NeedFiles | packages.NeedImports)
	loadWithTypes   = newLoader(packages.NeedName | packages.NeedFiles | packages.NeedImports |
		packages.NeedTypes | packages.NeedSyntax | packages.NeedTypesInfo)
)

func newLoader(mode packages.LoadMode) loader {
	return sync.OnceValues(func() ([]*packages.Package, error) {
		return packages.Load(&packages.Config{Mode: mode, Dir: root, BuildFlags: []string{"-tags=libvirt_dlopen"}, Fset: fset}, "./...")
	})
}

// loadImports compiles nothing, so the rules about layers are among the short tests.
func loadImports(t *testing.T) []*packages.Package {
	t.Helper()
	return runLoader(t, loadWithImports)
}

// loadPackages returns the packages with their types and comments.
func loadPackages(t *testing.T) []*packages.Package {
	t.Helper()
	require.Time(t)
	return runLoader(t, loadWithTypes)
}

func runLoader(t *testing.T, load loader) []*packages.Package {
	t.Helper()
	pkgs, err := load()
	if err != nil {
		t.Fatal(err)
	}
	if len(pkgs) < 10 {
		t.Fatalf("found only %d packages", len(pkgs))
	}
	for _, p := range pkgs {
		for _, e := range p.Errors {
			t.Fatalf("%s: %v", p.PkgPath, e)
		}
	}
	return pkgs
}

// dirOf returns the folder of a package below the module.
func dirOf(p *packages.Package) string {
	return strings.TrimPrefix(strings.TrimPrefix(p.PkgPath, module), "/")
}

// isWithin reports whether path is dir or below dir.
func isWithin(path, dir string) bool { return path == dir || strings.HasPrefix(path, dir+"/") }

// importBan says that packages in the folder from must not import the package to or those
// below it.
type importBan struct{ from, to, why string }

var importBans = []importBan{
	{"bpf", "headroom/predict", "sampling does not depend on how samples are used"},
	{"bpf", "headroom/planner", "sampling does not depend on how samples are used"},
	{"bpf", "headroom/mesh", "sampling also works on a host without a cluster"},
	{"bpf", "headroom/agent", "the agent joins the other packages, so they must not depend on it"},
	{"predict", "headroom/bpf", "a forecast works on any series"},
	{"predict", "headroom/planner", "a forecast does not depend on how it is used"},
	{"predict", "headroom/mesh", "a forecast needs no cluster"},
	{"predict", "headroom/agent", "the agent joins the other packages, so they must not depend on it"},
	{"planner", "headroom/bpf", "the planner gets all measurements as values"},
	{"planner", "headroom/mesh", "the planner gets gossip as values"},
	{"planner", "headroom/agent", "the agent joins the other packages, so they must not depend on it"},
	{"mesh", "headroom/bpf", "the mesh transports bytes and does not know their meaning"},
	{"mesh", "headroom/predict", "the mesh transports bytes and does not know their meaning"},
	{"mesh", "headroom/planner", "the mesh transports bytes and does not know their meaning"},
	{"mesh", "headroom/agent", "the agent joins the other packages, so they must not depend on it"},
	{"agent/api", "headroom/mesh", "the API has types of its own"},
	{"agent/api", "headroom/planner", "the API has types of its own, so that it does not change with the planner"},
	{"agent/events", "headroom/planner", "an event is text"},
	{"agent/events", "headroom/mesh", "an event is text"},
	{"agent/orders", "headroom/mesh", "package peers exchanges the orders, and this package only keeps them"},
	{"agent/orders", "headroom/agent", "an order does not depend on who gives or shows it"},
	{"agent/records", "headroom/mesh", "records are kept the same way on a host without a cluster"},
	{"agent/records", "headroom/agent/hypervisor", "records are kept the same way for each hypervisor"},
	{"agent/vms", "headroom/planner", "measuring VMs does not depend on decisions"},
	{"agent/vms", "headroom/mesh", "measuring VMs works without a cluster"},
	{"agent/vms", "headroom/agent/api", "measuring VMs does not depend on how they are shown"},
	{"agent/peers", "headroom/agent/hypervisor", "hosts talk about VMs, and package migration touches them"},
	{"agent/peers", "headroom/bpf", "hosts exchange forecasts, not counters"},
	{"agent/history", "headroom/planner", "the history stores bytes and does not know their meaning"},
	{"agent/host", "headroom/planner", "measuring the host does not depend on decisions"},
	{"agent/hypervisor", "headroom/planner", "the driver does not depend on decisions"},
	{"agent/migration", "headroom/mesh", "messages are sent by a function, so that tests need no network"},
	{"agent/migration", "headroom/agent/history", "the journal is an interface, so that tests can let it fail"},
}

const commandParts = "headroom/cmd/headroom/internal/"

// wording lists the packages that quote commands and format measures. Every folder may import them.
var wording = []string{"headroom/internal/measure", "headroom/internal/shell"}

// onlyImports lists folders that may import only some packages of this module.
var onlyImports = map[string][]string{
	// They show what any program can read from the socket.
	"cmd/headroom/ui": {"headroom/agent/api", commandParts + "text/display", commandParts + "text/clustertext", commandParts + "actions", commandParts + "top",
		"headroom/agent/units", commandParts + "text/historytext", commandParts + "allhosts", "headroom/internal/approval", "headroom/internal/natural",
		"headroom/internal/storagetext", "headroom/internal/agentless", "headroom/internal/rulekind", "headroom/internal/ruletext",
		"headroom/internal/rebootcheck", "headroom/internal/verdict", "headroom/internal/incidenttext", "headroom/internal/projection",
		"headroom/agent/names"},
	"internal/incidenttext": {"headroom/agent/api", "headroom/agent/names", "headroom/internal/plural"},
	"internal/projection":   {},
	"internal/rulekind":     {},
	"internal/hamodel":      {},
	"internal/measure":      {},
	"internal/shell":        {},
	"internal/verdict": {"headroom/agent/api", "headroom/agent/names", "headroom/internal/agentless", "headroom/internal/plural",
		"headroom/internal/storagetext", "headroom/internal/incidenttext"},
	"internal/rolling": {"headroom/agent/api", "headroom/agent/names", "headroom/internal/finding", "headroom/internal/natural",
		"headroom/internal/reboot", "headroom/internal/rebootcheck", "headroom/mesh/bounded", "headroom/mesh/durable"},
	"internal/migrationcause": {"headroom/agent/api"},
	"internal/terraform":      {"headroom/agent/api"},
	"internal/approval":       {"headroom/agent/api", "headroom/agent/names"},
	"cmd/headroom/internal/text/historytext": {"headroom/agent/api", "headroom/agent/names", commandParts + "text/display", commandParts + "text/clustertext",
		"headroom/internal/approval", "headroom/internal/agentless", "headroom/internal/storagetext", "headroom/internal/verdict",
		"headroom/internal/incidenttext"},
	"cmd/headroom/internal/text/forecasttext": {"headroom/agent/api", commandParts + "text/display"},
	"cmd/headroom/internal/top": {"headroom/agent/api", commandParts + "text/display", commandParts + "text/clustertext",
		commandParts + "actions", "headroom/internal/rebootcheck"},
	"cmd/headroom/internal/text/clustertext": {"headroom/agent/api", "headroom/agent/names", commandParts + "text/display", commandParts + "actions",
		"headroom/internal/verdict", "headroom/internal/migrationcause"},
	"cmd/headroom/internal/actions":  {"headroom/agent/api", commandParts + "text/display", commandParts + "allhosts", "headroom/internal/terraform"},
	"cmd/headroom/internal/allhosts": {"headroom/agent/api"},
	"cmd/headroom/internal/weblogin": {},
	"cmd/headroom/internal/text/display": {"headroom/agent/api", "headroom/agent/units", "headroom/internal/plural", "headroom/internal/quiet",
		"headroom/internal/verdict"},
}

// bannedInPure lists the standard packages that the pure folders predict and planner must
// not import. Pure code has no I/O, no goroutines, no clock and no randomness of its own.
var bannedInPure = []string{"os", "net", "io/fs", "syscall", "log", "log/slog", "sync", "context", "crypto/rand", "runtime", "unsafe"}

// libraryHomes lists the folders that may import a library.
var libraryHomes = map[string][]string{
	"github.com/cilium/ebpf":          {"bpf", "tests/bench"},
	"github.com/hashicorp/serf":       {"mesh"},
	"github.com/hashicorp/memberlist": {"mesh"},
	"github.com/dgraph-io/badger":     {"agent/history", "tests/bench"},
	"libvirt.org/go/libvirt":          {"agent/hypervisor", "tests/bench"},
	"libvirt.org/go/libvirtxml":       {"agent/hypervisor", "tests/lab"},
}

func TestImports(t *testing.T) {
	for _, p := range loadImports(t) {
		dir := dirOf(p)
		for imported := range p.Imports {
			for _, b := range importBans {
				if isWithin(dir, b.from) && isWithin(imported, b.to) {
					t.Errorf("%s imports %s: %s", dir, imported, b.why)
				}
			}
			if allowed, ok := onlyImports[dir]; ok && isWithin(imported, module) && !slices.Contains(slices.Concat(allowed, wording), imported) {
				t.Errorf("%s imports %s; of this module it may import only %v", dir, imported, allowed)
			}
			for lib, dirs := range libraryHomes {
				ok := slices.ContainsFunc(dirs, func(d string) bool { return isWithin(dir, d) })
				if isWithin(imported, lib) && !ok {
					t.Errorf("%s imports %s, which only %v may import", dir, imported, dirs)
				}
			}
			if (isWithin(dir, "predict") || isWithin(dir, "planner")) && slices.Contains(bannedInPure, imported) {
				t.Errorf("%s imports %s, but the folder is pure", dir, imported)
			}
		}
	}
}

// TestPureDirs looks for goroutines, clocks and global random numbers in the pure
// folders. The imports do not show them.
func TestPureDirs(t *testing.T) {
	clocks := []string{"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "NewTimer", "NewTicker", "Tick"}
	for _, p := range loadPackages(t) {
		if dir := dirOf(p); !isWithin(dir, "predict") && !isWithin(dir, "planner") {
			continue
		}
		for _, f := range p.Syntax {
			ast.Inspect(f, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.GoStmt:
					t.Errorf("%s: a goroutine in a pure folder", fset.Position(n.Pos()))
				case *ast.SelectorExpr:
					obj := p.TypesInfo.Uses[n.Sel]
					if fn, ok := obj.(*types.Func); ok && fn.Pkg() != nil && fn.Pkg().Path() == "time" &&
						fn.Signature().Recv() == nil && slices.Contains(clocks, fn.Name()) {
						t.Errorf("%s: time.%s in a pure folder", fset.Position(n.Pos()), fn.Name())
					} else if ok && fn.Pkg() != nil && strings.HasPrefix(fn.Pkg().Path(), "math/rand") &&
						fn.Signature().Recv() == nil && !strings.HasPrefix(fn.Name(), "New") {
						t.Errorf("%s: the global rand.%s in a pure folder", fset.Position(n.Pos()), fn.Name())
					}
				}
				return true
			})
		}
	}
}

// TestLibrariesStayHome checks that no exported declaration contains a type of a library
// in libraryHomes.
func TestLibrariesStayHome(t *testing.T) {
	for _, p := range loadPackages(t) {
		if strings.Contains(p.PkgPath, "/internal/") || p.Types.Name() == "main" { // no other folder can import these
			continue
		}
		scope := p.Types.Scope()
		for _, name := range scope.Names() {
			if obj := scope.Lookup(name); obj.Exported() {
				for _, leak := range leakedTypes(obj) {
					t.Errorf("%s.%s exports the library type %s", p.PkgPath, name, leak)
				}
			}
		}
	}
}

// leakedTypes returns the library types in the exported parts of an object.
func leakedTypes(obj types.Object) []string {
	var out []string
	look := func(t types.Type) {
		text := types.TypeString(t, nil)
		for lib := range libraryHomes {
			if strings.Contains(text, lib) {
				out = append(out, text)
			}
		}
	}
	named, ok := obj.Type().(*types.Named)
	if _, isType := obj.(*types.TypeName); !isType || !ok {
		look(obj.Type())
		return out
	}
	switch u := named.Underlying().(type) {
	case *types.Struct:
		for f := range u.Fields() {
			if f.Exported() {
				look(f.Type())
			}
		}
	case *types.Interface:
		for m := range u.Methods() {
			look(m.Type())
		}
	default:
		look(u)
	}
	for m := range named.Methods() {
		if m.Exported() {
			look(m.Type())
		}
	}
	return out
}

// TestPackageDocs checks that every package has one package comment that is not too short.
func TestPackageDocs(t *testing.T) {
	for _, p := range loadPackages(t) {
		var docs []string
		for _, f := range p.Syntax {
			if f.Doc != nil && f.Doc.Text() != "" {
				docs = append(docs, f.Doc.Text())
			}
		}
		switch {
		case isGenerated(p):
		case len(docs) != 1:
			t.Errorf("%s has %d package comments, want 1", p.PkgPath, len(docs))
		case len(docs[0]) < 120:
			t.Errorf("%s: the package comment has only %d characters: describe the purpose, the entry points, and what the package must not import",
				p.PkgPath, len(docs[0]))
		}
	}
}

// isGenerated reports whether a package contains only generated code.
func isGenerated(p *packages.Package) bool {
	for _, f := range p.Syntax {
		if !ast.IsGenerated(f) {
			return false
		}
	}
	return true
}

// Maximum numbers of lines.
const (
	maxFunction = 70
	maxFile     = 500
)

func TestSizes(t *testing.T) {
	for _, p := range loadPackages(t) {
		for _, f := range p.Syntax {
			if ast.IsGenerated(f) {
				continue
			}
			name := fset.Position(f.Pos()).Filename
			short := path.Join(dirOf(p), filepath.Base(name))
			if n := fset.Position(f.End()).Line; n > maxFile {
				t.Errorf("%s has %d lines, at most %d", short, n, maxFile)
			}
			for _, d := range f.Decls {
				fn, ok := d.(*ast.FuncDecl)
				if !ok || fn.Body == nil {
					continue
				}
				if n := countLines(fn); n > maxFunction {
					t.Errorf("%s: %s has %d lines, at most %d", short, fn.Name.Name, n, maxFunction)
				}
			}
		}
	}
}

// maxColumns is what fits a wide screen. A tab counts as four.
const maxColumns = 160

// TestLinesFitAScreen leaves out what cannot be broken: raw strings and directives.
func TestLinesFitAScreen(t *testing.T) {
	for _, file := range findFiles(t, ".go") {
		text := readFile(t, file)
		parsed, err := parser.ParseFile(fset, file, text, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		isExempt := map[int]bool{}
		ast.Inspect(parsed, func(n ast.Node) bool {
			if literal, ok := n.(*ast.BasicLit); ok && literal.Value[0] == '`' {
				for i := range countLines(n) {
					isExempt[fset.Position(n.Pos()).Line+i] = true
				}
			}
			return true
		})
		for i, line := range strings.Split(text, "\n") {
			columns := utf8.RuneCountInString(line) + 3*strings.Count(line, "\t")
			if columns > maxColumns && !isExempt[i+1] && !strings.HasPrefix(line, "//go:") && !ast.IsGenerated(parsed) {
				t.Errorf("%s:%d has %d columns, at most %d", file, i+1, columns, maxColumns)
			}
		}
	}
}

func countLines(n ast.Node) int { return fset.Position(n.End()).Line - fset.Position(n.Pos()).Line + 1 }

// TestExportedDocs checks that at least 97 % of the exported functions have a comment.
func TestExportedDocs(t *testing.T) {
	var with int
	var without []string
	for _, p := range loadPackages(t) {
		for _, f := range p.Syntax {
			if ast.IsGenerated(f) || p.Name == "main" {
				continue
			}
			for _, d := range f.Decls {
				if fn, ok := d.(*ast.FuncDecl); ok && fn.Name.IsExported() && fn.Recv == nil {
					if fn.Doc == nil {
						without = append(without, fmt.Sprintf("%s.%s", p.PkgPath, fn.Name.Name))
					} else {
						with++
					}
				}
			}
		}
	}
	if total := with + len(without); 100*with < 97*total {
		t.Errorf("%d of %d exported functions have no comment: %v", len(without), total, without)
	}
}
