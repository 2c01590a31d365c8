package acceptance

import (
	"testing"

	"headroom/agent/api"
	"headroom/agent/history/historytest"
	"headroom/agent/platform"
	"headroom/tests/compat/promised"
)

func TestReleasedAcceptance(t *testing.T) {
	request := api.AcceptRequest{Guest: "plex", Finding: gpuID, Reason: "all hosts have it"}
	record := func(t *testing.T, journal *historytest.Journal) {
		if _, err := openFindings(t, journal).Accept(request, changeReport{}); err != nil {
			t.Fatal(err)
		}
	}

	promised.ForEachJournal(t, "accepted.json", record, func(t *testing.T, journal *historytest.Journal) {
		findings := openFindings(t, journal)
		if problems := findings.CheckNeed(&guestWithGPU); len(problems) > 0 {
			t.Error(problems)
		}

		removed, err := findings.Remove(request, changeReport{})
		if err != nil || removed.Reason != request.Reason || removed.At.IsZero() {
			t.Errorf("removed %+v, %v", removed, err)
		}
	})
}

func TestReleasedAcceptanceOfAnElement(t *testing.T) {
	serial := withElement("devices/serial")
	record := func(t *testing.T, journal *historytest.Journal) {
		mustAccept(t, openFindings(t, journal), serial.Name, serialID, reportGuest(serial))
	}

	promised.ForEachJournal(t, "accepted-element.json", record, func(t *testing.T, journal *historytest.Journal) {
		findings := openFindings(t, journal)
		renamed := *serial
		renamed.Name = "media"

		expectAdmitted(t, findings, &renamed, true)
		expectAdmitted(t, findings, &guestWithGPU, false) // it names no element
		expectAdmitted(t, findings, withElement("devices/redirdev"), false)
	})
}

// The ID of the finding depends on the words of terraformClaim.
func TestReleasedAcceptanceOfTerraform(t *testing.T) {
	guest := platform.Domain{ID: "id-web", Name: "web", Terraform: platform.Terraform{Sign: platform.TerraformTag}}
	record := func(t *testing.T, journal *historytest.Journal) {
		found, _ := identifyFinding("id-web", guest.Name, terraformClaim)
		if _, err := openFindings(t, journal).acceptAll([]guestFinding{found}, "it ignores the node"); err != nil {
			t.Fatal(err)
		}
	}

	promised.ForEachJournal(t, "accepted-terraform.json", record, func(t *testing.T, journal *historytest.Journal) {
		findings := openFindings(t, journal)
		if hold := HoldForTerraform(&guest, findings); hold.Text != "" {
			t.Errorf("the guest is held again: %s", hold.Text)
		}

		namesake := guest
		namesake.ID = "id-other"

		if HoldForTerraform(&namesake, findings).Text == "" {
			t.Error("another guest of that name is not held")
		}
	})
}
