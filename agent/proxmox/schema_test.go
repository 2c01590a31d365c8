//go:build replies

package proxmox

import (
	"encoding/json"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"headroom/agent/safety"
)

// These are what the API has and the driver needs no list for.
var (
	// A local storage is shared only if its configuration says so.
	localTypes = []string{"btrfs", "dir", "lvm", "lvmthin", "zfspool"}
	// No disk of a guest is on these.
	disklessTypes   = []string{"esxi", "pbs"}
	disklessContent = []string{"vm-state"}
	ignoredRuleKeys = []string{"comment"}
)

// apiSchema describes the parameters or the answer of a call, or a part of them.
type apiSchema struct {
	Description string               `json:"description"`
	Enum        []word               `json:"enum"`
	Properties  map[string]apiSchema `json:"properties"`
	Items       *apiSchema           `json:"items"`
	// Additional is a switch, or the schema of a map's values.
	Additional json.RawMessage `json:"additionalProperties"`
	AllOf      []apiSchema     `json:"allOf"`
	OneOf      []apiSchema     `json:"oneOf"`
}

// listKeys returns the properties of all variants.
func (s apiSchema) listKeys() []string {
	keys := slices.Collect(maps.Keys(s.Properties))
	for _, part := range slices.Concat(s.AllOf, s.OneOf) {
		keys = append(keys, part.listKeys()...)
	}

	return slices.Compact(slices.Sorted(slices.Values(keys)))
}

// find returns a property of each variant that has it.
func (s apiSchema) find(key string) (found []apiSchema) {
	if property, exists := s.Properties[key]; exists {
		found = append(found, property)
	}

	for _, part := range slices.Concat(s.AllOf, s.OneOf) {
		found = append(found, part.find(key)...)
	}

	return found
}

func (s apiSchema) listValues(key string) (values []string) {
	for _, property := range s.find(key) {
		for _, value := range property.Enum {
			values = append(values, string(value))
		}
	}

	return values
}

type apiCall struct {
	Parameters apiSchema `json:"parameters"`
	Returns    apiSchema `json:"returns"`
}

type apiPath struct {
	Path     string                     `json:"path"`
	Methods  map[string]json.RawMessage `json:"info"`
	Children []apiPath                  `json:"children"`
}

// apiTree has the calls by method and path, such as "GET /storage".
type apiTree map[string]json.RawMessage

func (tree apiTree) add(paths []apiPath) {
	for _, p := range paths {
		for method, call := range p.Methods {
			tree[method+" "+p.Path] = call
		}

		tree.add(p.Children)
	}
}

func (tree apiTree) decode(t *testing.T, name string) (call apiCall) {
	t.Helper()

	if err := json.Unmarshal(tree[name], &call); err != nil {
		t.Fatalf("%s is missing, or not understood: %v", name, err)
	}

	return call
}

// readAPITree reads the API viewer's script, which begins with "const apiSchema = [".
func readAPITree(t *testing.T) apiTree {
	text, err := os.ReadFile(os.Getenv("HEADROOM_PROXMOX_SCHEMA"))
	if err != nil {
		t.Fatal("set HEADROOM_PROXMOX_SCHEMA: ", err)
	}

	_, value, _ := strings.Cut(string(text), "=")

	var paths []apiPath
	if err := json.NewDecoder(strings.NewReader(value)).Decode(&paths); err != nil {
		t.Fatal("the file has no tree of the API: ", err)
	}

	tree := apiTree{}
	tree.add(paths)

	return tree
}

// HEADROOM_PROXMOX_SCHEMA is the file /usr/share/pve-docs/api-viewer/apidoc.js of a node with the newest release.
func TestEachKeyOfProxmoxIsClassified(t *testing.T) {
	tree := readAPITree(t)

	check := func(place string, names []string, isKnown func(name string) bool) {
		if len(names) == 0 {
			t.Errorf("%s: the schema lists none", place)
		}

		for _, name := range names {
			if !isKnown(name) {
				t.Errorf("%s: %s is unknown", place, name)
			}
		}
	}

	for kind, settings := range map[string]safety.Schema{"qemu": vmSettings, "lxc": containerSettings} {
		guest := "GET /nodes/{node}/" + kind + "/{vmid}"
		check("settings of "+kind, tree.decode(t, guest+"/config").Returns.listKeys(), func(key string) bool {
			return settings.Classify(strings.Replace(key, "[n]", "0", 1)) != safety.Unknown
		})

		reasons := listRefusalReasons(t, tree.decode(t, guest+"/migrate").Returns)
		check("reasons against a node for "+kind, reasons, isFieldOf[nodeProblems])
	}

	storageTypes := tree.decode(t, "GET /storage").Parameters.listValues("type")
	check("storage types", storageTypes, isIn(sharedTypes, localTypes, disklessTypes))
	check(
		"content types",
		listContentTypes(tree.decode(t, "POST /storage").Parameters),
		isIn(guestContent, disklessContent),
	)

	rule := tree.decode(t, "POST /cluster/ha/rules").Parameters
	check("affinities of HA rules", rule.listValues("affinity"), isIn([]string{"positive", "negative"}))
	check("keys of HA rules", rule.listKeys(), func(key string) bool {
		return isFieldOf[haRule](key) || slices.Contains(ignoredRuleKeys, key)
	})
	check(
		"types of HA rules",
		tree.decode(t, "GET /cluster/ha/rules").Parameters.listValues("type"),
		func(kind string) bool {
			return (&haRule{Type: kind}).isKnownType()
		},
	)

	status := tree.decode(t, "GET /cluster/ha/status/current").Returns.Items
	check("fencing states", status.listValues("armed-state"), func(state string) bool {
		var ha highAvailability
		ha.noteFencing(state)

		return ha.unknownState == ""
	})

	services := tree.decode(t, "POST /nodes/{node}/services/{service}/restart").Parameters.listValues("service")
	check("services", services, func(name string) bool { return slices.Contains(nodeServices, word(name)) })
}

func isIn(lists ...[]string) func(string) bool {
	return func(name string) bool { return slices.Contains(slices.Concat(lists...), name) }
}

// isFieldOf reports whether T decodes a key.
func isFieldOf[T any](key string) bool {
	for field := range reflect.TypeFor[T]().Fields() {
		if field.Tag.Get("json") == key {
			return true
		}
	}

	return false
}

// listRefusalReasons returns the keys with which the check of a migration refuses a node.
func listRefusalReasons(t *testing.T, check apiSchema) (keys []string) {
	for _, nodes := range slices.Concat(check.find("not_allowed_nodes"), check.find("not-allowed-nodes")) {
		var node apiSchema
		if err := json.Unmarshal(nodes.Additional, &node); err != nil {
			t.Fatal("the reasons against a node are not understood: ", err)
		}

		keys = append(keys, node.listKeys()...)
	}

	return keys
}

var quotedName = regexp.MustCompile(`'([a-z-]+)'`)

// listContentTypes returns the content types for guests. The schema names them only in a description.
func listContentTypes(storage apiSchema) (names []string) {
	for _, content := range storage.find("content") {
		for _, match := range quotedName.FindAllStringSubmatch(content.Description, -1) {
			names = append(names, match[1])
		}
	}

	return slices.Compact(slices.Sorted(slices.Values(names)))
}
