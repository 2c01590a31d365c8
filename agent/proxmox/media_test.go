package proxmox

import (
	"slices"
	"strings"
	"testing"
)

func TestDeletedCDIsNoticed(t *testing.T) {
	for name, c := range map[string]struct {
		volume, file string
		isDeleted    bool
	}{
		"present":               {"nas:iso/tools.iso", "mnt/pve/nas/template/iso/tools.iso", false},
		"deleted":               {"nas:iso/tools.iso", "mnt/pve/nas/template/iso/other.iso", true},
		"storage not mounted":   {"nas:iso/tools.iso", "mnt/pve/other", false},
		"storage not visible":   {"hidden:iso/tools.iso", "template/iso/other.iso", false},
		"outside its directory": {"nas:iso/../tools.iso", "mnt/pve/nas/template/iso/other.iso", false},
	} {
		t.Run(name, func(t *testing.T) {
			m := newNode(t, answers{"storage": storageConfig, "config": `{"ide2":"` + c.volume + `,media=cdrom"}`})
			writeFile(t, m, c.file, "", 0o600)

			dom := readFirst(t, m)

			if strings.Contains(dom.ExplainUnmovable(), "`qm set 100 --ide2 none,media=cdrom`") != c.isDeleted {
				t.Errorf("its obstacle is %q", dom.ExplainUnmovable())
			}

			if (dom.StopHazard != "") != c.isDeleted {
				t.Errorf("the hazard of a stop is %q", dom.StopHazard)
			}

			if slices.Contains(dom.Volumes.LocalDrives, "ide2") != c.isDeleted {
				t.Errorf("a restart gets the volumes %+v", dom.Volumes)
			}
		})
	}
}
