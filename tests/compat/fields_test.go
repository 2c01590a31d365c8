package compat

import (
	"cmp"
	"go/ast"
	"go/types"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"headroom/tests/compat/promised"
)

// optional marks a field that may be left out. It may become one that is always there, but not the
// other way round.
const optional = "?"

// listedField matches one "name:type" of a line. A name may contain spaces.
var listedField = regexp.MustCompile(`\S[^:]*:\S+`)

// TestJSONFields holds the name and the type of each JSON field of the exported types: the answers
// of the socket and of --json, the messages between agents, and what is stored. Units are part of
// the names.
func TestJSONFields(t *testing.T) {
	var today []string
	for _, p := range loadProduct(t) {
		for _, name := range p.Types.Scope().Names() {
			obj, isType := p.Types.Scope().Lookup(name).(*types.TypeName)
			if !isType || !obj.Exported() || !isPublic(p) {
				continue
			}
			for _, field := range listFields(obj.Type(), "json") {
				today = append(today, strings.TrimPrefix(p.PkgPath, module+"/")+"."+name+" "+field)
			}
		}
	}
	promised.CheckEach(t, "json.txt", today, func(line string) bool { return hasField(today, line) })
}

// TestJSONOfPrivateTypes does the same for the types that no other program can name, such as the
// output of `headroom doctor --json`. They may be renamed and moved, so any type or alias below the
// same top folder will do that has all the fields.
func TestJSONOfPrivateTypes(t *testing.T) {
	var private []string
	structs := map[string][][]string{} // by top folder
	for _, p := range loadProduct(t) {
		top := strings.Split(p.PkgPath, "/")[1]
		isExported := map[ast.Expr]bool{}
		for _, f := range p.Syntax {
			for n := range ast.Preorder(f) {
				switch n := n.(type) {
				case *ast.TypeSpec:
					isExported[n.Type] = n.Name.IsExported() && isPublic(p)
					if n.Assign.IsValid() {
						structs[top] = append(structs[top], listFields(p.TypesInfo.TypeOf(n.Type), "json"))
					}
				case *ast.StructType:
					fields := listFields(p.TypesInfo.TypeOf(n), "json")
					structs[top] = append(structs[top], fields)
					// The planner writes nothing itself: what it hands out is exported.
					if len(fields) > 0 && !isExported[n] && top != "planner" {
						private = append(private, top+" "+strings.Join(fields, " "))
					}
				}
			}
		}
	}
	promised.CheckEach(t, "json-private.txt", private, func(line string) bool {
		top, list, _ := strings.Cut(line, " ")
		wanted := listedField.FindAllString(list, -1)
		hasAll := func(fields []string) bool {
			return !slices.ContainsFunc(wanted, func(want string) bool { return !hasField(fields, want) })
		}
		return slices.ContainsFunc(structs[top], hasAll)
	})
}

func hasField(fields []string, want string) bool {
	return slices.Contains(fields, want) || slices.Contains(fields, strings.TrimSuffix(want, optional))
}

// listFields returns "name:type" for each field of a struct that has a tag with the given key.
func listFields(t types.Type, key string) []string {
	s, ok := t.Underlying().(*types.Struct)
	if !ok {
		return nil
	}
	var out []string
	for i := range s.NumFields() {
		field := s.Field(i)
		tag, isTagged := reflect.StructTag(s.Tag(i)).Lookup(key)
		name, options, _ := strings.Cut(tag, ",")
		switch {
		case field.Embedded() && !isTagged:
			out = append(out, listFields(field.Type(), key)...)
		case isTagged && tag != "-" && field.Exported():
			text := cmp.Or(name, field.Name()) + ":" + describeType(field.Type())
			if strings.Contains(options, "omit") {
				text += optional
			}
			out = append(out, text)
		}
	}
	return out
}

// describeType says what a value of a type looks like in JSON or TOML.
func describeType(t types.Type) string {
	if types.TypeString(types.Unalias(t), nil) == "time.Time" {
		return "time"
	}
	if p, ok := t.Underlying().(*types.Pointer); ok {
		return describeType(p.Elem()) + "|null"
	}
	if method, _, _ := types.LookupFieldOrMethod(t, true, nil, "MarshalText"); method != nil {
		return "string"
	}
	switch u := t.Underlying().(type) {
	case *types.Basic:
		switch {
		case u.Info()&types.IsInteger != 0:
			return "integer"
		case u.Info()&types.IsFloat != 0:
			return "number"
		}
		return u.Name()
	case *types.Slice:
		return "[" + describeType(u.Elem()) + "]"
	case *types.Array:
		return "[" + describeType(u.Elem()) + "]"
	case *types.Map:
		return "{" + describeType(u.Elem()) + "}"
	case *types.Interface:
		return "any"
	}
	return "object"
}
