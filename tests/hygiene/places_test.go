package hygiene

import (
	"go/types"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"

	"headroom/tests/testutil"
)

// places are files and directories below the module's root.
type places []string

func (p places) contains(path string) bool {
	return slices.ContainsFunc(p, func(place string) bool { return isWithin(path, place) })
}

// listNamedPlaces returns each path that a rule of this package names.
func listNamedPlaces() places {
	all := slices.Concat(pureCode, gossipReaders, readersOfExports, keepersOfFiles, agentCode)
	all = append(all, installer, skipper, labPackage)
	all = slices.AppendSeq(all, maps.Keys(plainWriters))

	for _, rule := range importRules {
		all = slices.Concat(all, rule.from, rule.exempt, rule.packages, rule.allowed)
	}
	return slices.Compact(slices.Sorted(slices.Values(all)))
}

// A rule about code that has moved would guard nothing, and still pass.
func TestRulesNameOnlyPlacesThatExist(t *testing.T) {
	directories := listPackageDirectories(t)

	for _, place := range listNamedPlaces() {
		_, errFile := os.Stat(testutil.CheckoutPath(place))
		isFile := strings.HasSuffix(place, ".go") && errFile == nil
		hasPackage := slices.ContainsFunc(directories, func(dir string) bool { return isWithin(dir, place) })

		if !isFile && !hasPackage {
			t.Errorf("a rule names %s, which is no Go file and has no package", place)
		}
	}
}

// A new top directory would escape the rules that bind all code.
func TestRulesCoverEveryPackage(t *testing.T) {
	for _, dir := range listPackageDirectories(t) {
		if !allCode.contains(dir) {
			t.Errorf("%s is in none of the top directories %v", dir, allCode)
		}
	}
}

func listPackageDirectories(t *testing.T) (directories []string) {
	for _, p := range loadImports(t) {
		directories = append(directories, dirOf(p))
	}
	return directories
}

func TestRulesNameOnlyFieldsThatExist(t *testing.T) {
	all := loadPackages(t)
	for _, field := range gossipFields {
		if !hasField(all, field) {
			t.Errorf("a rule names the field %s, which does not exist", field)
		}
	}
}

// hasField takes a name such as "headroom/planner.VM.Busy".
func hasField(all []*packages.Package, name string) bool {
	parts := strings.Split(name, ".")
	i := slices.IndexFunc(all, func(p *packages.Package) bool { return p.PkgPath == parts[0] })
	if i < 0 {
		return false
	}

	owner := all[i].Types.Scope().Lookup(parts[1])
	if owner == nil {
		return false
	}

	field, _, _ := types.LookupFieldOrMethod(owner.Type(), true, all[i].Types, parts[2])
	return field != nil
}
