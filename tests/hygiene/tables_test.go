package hygiene

import (
	"go/ast"
	"strings"
	"testing"
)

// A table that is filled by hand can forget the hosts that it lacks, and its cells can slip from their headings.
func TestTablesAreBuiltFromColumns(t *testing.T) {
	const table = module + "/cmd/headroom/display.Table"

	var builders int

	for _, pkg := range loadPackages(t) {
		for _, file := range pkg.Syntax {
			for node := range ast.Preorder(file) {
				literal, isLiteral := node.(*ast.CompositeLit)
				if !isLiteral || len(literal.Elts) == 0 || pkg.TypesInfo.TypeOf(literal).String() != table {
					continue
				}

				if at := fset.Position(literal.Pos()); strings.HasSuffix(at.Filename, "display/columns.go") {
					builders++
				} else {
					t.Errorf("%s builds a table: use display.Columns.Tabulate", at)
				}
			}
		}
	}

	if builders == 0 {
		t.Errorf("nothing builds a %s", table)
	}
}
