package managed

import (
	"testing"

	"headroom/agent/driver"
	"headroom/agent/history/historytest"
	"headroom/agent/platform"
	"headroom/tests/compat/promised"
)

func openReleasedDriver(t *testing.T, journal *historytest.Journal) *Driver {
	t.Helper()

	records, err := loadRecords(journal)
	if err != nil {
		t.Fatal(err)
	}

	return &Driver{agent: driver.Agent{Journal: journal}, records: records}
}

func TestReleasedTerraformUser(t *testing.T) {
	record := func(t *testing.T, journal *historytest.Journal) {
		guest := platform.Domain{ID: "id-web", Terraform: platform.Terraform{HasUser: true}}
		openReleasedDriver(t, journal).rememberTerraform(&guest)
	}

	promised.ForEachJournal(t, "terraform-user.json", record, func(t *testing.T, journal *historytest.Journal) {
		guest := platform.Domain{ID: "id-web"}
		openReleasedDriver(t, journal).rememberTerraform(&guest)

		if guest.Terraform.FindHoldingSign() != platform.TerraformUser {
			promised.ReportBroken(t, "that a user of Terraform has worked on a guest")
		}
	})
}
