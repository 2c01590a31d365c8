//go:build replies

package incus

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"headroom/agent/safety"
)

// hostDependent are the keys that stay findings, because the driver does not check what they need of a host.
var hostDependent = []string{
	"security.sev.policy.snp", "vlan.ingress", "vrf", "failover", "pci", "productid", "variant", "vendorid",
}

// HEADROOM_INCUS_SCHEMA is the file internal/server/metadata/configuration.json of Incus's source.
func TestEachKeyOfIncusIsClassified(t *testing.T) {
	text, err := os.ReadFile(os.Getenv("HEADROOM_INCUS_SCHEMA"))
	if err != nil {
		t.Fatal("set HEADROOM_INCUS_SCHEMA: ", err)
	}

	type group struct {
		Keys []map[string]json.RawMessage
	}

	var published struct{ Configs map[string]map[string]group }
	if err := json.Unmarshal(text, &published); err != nil || len(published.Configs["instance"]) == 0 {
		t.Fatal("the file has no keys of instances: ", err)
	}

	check := func(place string, keys group, schema safety.Schema) {
		for _, entry := range keys.Keys {
			for key := range entry {
				if schema.Classify(key) == safety.Unknown && !slices.Contains(hostDependent, key) {
					t.Errorf("%s: %s is unknown", place, key)
				}
			}
		}
	}

	for name, keys := range published.Configs["instance"] {
		check(name, keys, instanceSettings)
	}

	for name, keys := range published.Configs["devices"] {
		kind, _, _ := strings.Cut(name, "_")
		if schema, migrates := deviceSettings[kind]; migrates {
			check(name, keys, schema)
		}
	}
}
