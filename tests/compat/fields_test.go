package compat

import (
	"cmp"
	"go/types"
	"reflect"
	"strings"
)

// optional marks a field that may be left out. It may become one that is always there, but not the
// other way round.
const optional = "?"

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
