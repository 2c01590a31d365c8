package hygiene

import (
	"go/ast"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// referencePattern matches "packing.Cluster", with or without the brackets of a doc link, but no part of a path.
var referencePattern = regexp.MustCompile(`(?:^|[ (\[*])([a-z][a-z0-9]+)\.([A-Z][a-z]\w*)`)

// docLinkPattern matches a doc link within its own package, such as "[Cluster]" or "[Cluster.Apply]".
var docLinkPattern = regexp.MustCompile(`(?:^|[\s(])\[\*?([A-Z][a-z]\w*)(?:\.(\w+))?\]`)

// declarations knows what a comment may refer to.
type declarations struct {
	// own has the module's packages by name. Several may have the same.
	own map[string][]*packages.Package
	// foreign has the names of all imported packages.
	foreign map[string]bool
}

func listDeclarations(all []*packages.Package) declarations {
	known := declarations{own: map[string][]*packages.Package{}, foreign: map[string]bool{}}

	for _, p := range all {
		known.own[p.Name] = append(known.own[p.Name], p)

		for _, imported := range p.Types.Imports() {
			if !isWithin(imported.Path(), module) {
				known.foreign[imported.Name()] = true
			}
		}
	}

	return known
}

// resolves takes a qualifier that is no package for a variable or a type of the comment's own package.
func (d declarations) resolves(qualifier, name string, localNames map[string]bool) bool {
	declares := func(p *packages.Package) bool { return p.Types.Scope().Lookup(name) != nil }
	isLocal := localNames[qualifier] && localNames[name]

	return slices.ContainsFunc(d.own[qualifier], declares) || d.foreign[qualifier] || isLocal && d.own[qualifier] == nil
}

func listIdentifiers(p *packages.Package) map[string]bool {
	identifiers := map[string]bool{}

	for _, file := range p.Syntax {
		for node := range ast.Preorder(file) {
			if identifier, isIdentifier := node.(*ast.Ident); isIdentifier {
				identifiers[identifier.Name] = true
			}
		}
	}

	return identifiers
}

// listDangling returns the references in a comment of a package that lead nowhere.
func (d declarations) listDangling(
	comment string,
	p *packages.Package,
	localNames map[string]bool,
) (dangling []string) {
	for _, found := range referencePattern.FindAllStringSubmatch(comment, -1) {
		if !d.resolves(found[1], found[2], localNames) {
			dangling = append(dangling, found[1]+"."+found[2])
		}
	}

	for _, found := range docLinkPattern.FindAllStringSubmatch(comment, -1) {
		lacksMember := found[2] != "" && !localNames[found[2]]
		if p.Types.Scope().Lookup(found[1]) == nil || lacksMember {
			dangling = append(dangling, strings.TrimSpace(found[0]))
		}
	}

	return dangling
}

func TestCommentsReferToWhatExists(t *testing.T) {
	all := loadPackages(t)
	known := listDeclarations(all)

	for _, p := range all {
		localNames := listIdentifiers(p)

		for _, file := range p.Syntax {
			for _, comment := range file.Comments {
				for _, reference := range known.listDangling(comment.Text(), p, localNames) {
					t.Errorf("%s: %s does not exist", fset.Position(comment.Pos()), reference)
				}
			}
		}
	}
}
