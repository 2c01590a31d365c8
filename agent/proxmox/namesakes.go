package proxmox

import (
	"strings"

	"headroom/agent/api"
	"headroom/agent/platform"
	"headroom/internal/rulekind"
)

// Rules refer to guests by name, but only the vmid is unique. Beside a namesake, a guest is also called NAME-VMID.

func countNames(guests map[word]resource) map[string]int {
	counts := make(map[string]int, len(guests))
	for _, g := range guests {
		counts[strings.ToLower(string(g.Name))]++
	}

	return counts
}

func (c *cluster) hasNamesake(name word) bool { return c.nameCounts[strings.ToLower(string(name))] > 1 }

// nameUniquely returns a name that matches only this guest in a rule.
func (c *cluster) nameUniquely(r *resource) string {
	if isUnnamed(r.Name, r.VMID) || c.hasNamesake(r.Name) {
		return nameWithID(r.Name, r.VMID)
	}

	return string(r.Name)
}

// addUniqueAlias lets a guest answer to the name that nameUniquely gives it.
func (c *cluster) addUniqueAlias(dom *platform.Domain, g *guest) {
	if unique := nameWithID(g.Name, g.VMID); c.hasNamesake(g.Name) && unique != dom.Name {
		dom.Alias = unique
	}
}

// nameVMID lets a rule give a guest as "101", which outlasts its name, or as "db-101", also once its namesake is gone.
// A guest with that very name comes first.
func (c *cluster) nameVMID(r api.Rule) api.Rule {
	isAboutGuests := rulekind.Find(strings.ToLower(r.Kind)).Subject == rulekind.VMs
	if !isAboutGuests || c.nameCounts[strings.ToLower(r.Value)] > 0 {
		return r
	}

	vmid := r.Value[strings.LastIndex(r.Value, "-")+1:]

	other, exists := c.resources[word(vmid)]
	if exists && (r.Value == vmid || strings.EqualFold(r.Value, nameWithID(other.Name, other.VMID))) {
		r.Value = c.nameUniquely(&other)
	}

	return r
}
