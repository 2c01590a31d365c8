package proxmox

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/agent/platform"
)

// telmateNote is what the provider Telmate/proxmox writes by default. It migrates a guest back, and does not replace it.
const telmateNote = "Managed by Terraform."

// sign is one place in a guest's configuration that shows Terraform.
type sign struct {
	kind platform.TerraformSign
	// key is the setting. value is its content, if that can differ between two signs.
	key, value string
}

// ownSign is the "template: 0" of bpg/proxmox. Proxmox VE's own tools never write it, and a clone does not inherit it.
var ownSign = sign{kind: platform.TerraformDefaults, key: "template"}

// listSigns returns the signs in a guest's tags and configuration, the most telling first.
func listSigns(tags word, config map[string]word) (signs []sign) {
	for _, tag := range splitTags(strings.ToLower(string(tags))) {
		if !isRuleTag(tag) && api.NamesTerraform(tag) {
			signs = append(signs, sign{kind: platform.TerraformTag, key: "tags", value: tag})
		}
	}

	if notes := readNotes(config); notes != telmateNote && api.NamesTerraform(notes) {
		signs = append(signs, sign{kind: platform.TerraformNotes, key: "description", value: notes})
	}

	hasConsole := hasContainerDefaults(config)
	if config["template"] == "0" && (hasConsole || hasVMDefaults(config)) {
		signs = append(signs, ownSign)
	}

	if hasConsole {
		signs = append(signs, sign{kind: platform.TerraformDefaults, key: "console"})
	}

	for _, key := range slices.Sorted(maps.Keys(config)) {
		if attachedVolumeKey.MatchString(key) && hasDiskDefaults(string(config[key])) {
			signs = append(signs, sign{kind: platform.TerraformDefaults, key: key})
		}
	}

	return signs
}

// digestSigns changes with each sign. It is empty if there is none.
func digestSigns(signs []sign) platform.SignsDigest {
	if len(signs) == 0 {
		return ""
	}

	hash := sha256.New()
	for _, s := range signs {
		fmt.Fprintf(hash, "%q %q\n", s.key, s.value)
	}

	return platform.SignsDigest(fmt.Sprintf("%.16x", hash.Sum(nil)))
}

func readNotes(config map[string]word) string {
	return strings.TrimSpace(string(config["description"]))
}

// isRuleTag is true for tags that may name another guest, such as "terraform-runner".
func isRuleTag(lowerTag string) bool {
	return strings.HasPrefix(lowerTag, tagPrefix) || strings.HasPrefix(lowerTag, "plb_")
}

// hasVMDefaults reports whether a VM has the switches that bpg/proxmox always writes.
func hasVMDefaults(config map[string]word) bool {
	return config["acpi"] == "1" && config["protection"] != "" && config["tablet"] != ""
}

// hasContainerDefaults reports whether a container has the settings that bpg/proxmox always writes. The web UI deletes
// each of them that has its default.
func hasContainerDefaults(config map[string]word) bool {
	defaults := map[string]word{"cmode": "tty", "console": "1", "cpulimit": "0", "protection": "0", "tty": "2"}

	statesDefault := false
	for key, value := range defaults {
		if config[key] == "" {
			return false
		}

		statesDefault = statesDefault || config[key] == value
	}

	return statesDefault || config["template"] == "0"
}

// hasDiskDefaults needs all of the provider's options. The web UI writes replicate and backup only to turn them off.
// A clone by the provider has them only on the disks that its resource describes, or that its template has so.
func hasDiskDefaults(disk string) bool {
	isMissing := func(option string) bool { return findProperty(disk, option) == "" }
	hasAllOptions := !slices.ContainsFunc(
		[]string{"aio", "backup", "cache", "discard", "iothread", "replicate"},
		isMissing,
	)
	statesDefault := findProperty(disk, "replicate") == "1" || findProperty(disk, "backup") == "1"

	return hasAllOptions && statesDefault
}
