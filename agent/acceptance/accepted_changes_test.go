package acceptance

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"headroom/agent/api"
	"headroom/agent/history/historytest"
	"headroom/agent/safety"
	"headroom/internal/guestspec"
	"headroom/planner"
)

// serialID is stored by users, like gpuID. It is that finding in the element "devices/serial".
const serialID = "device:25qsyqvzpimgl6mtqugog45r"

// withElement returns guestWithGPU with its finding in an element.
func withElement(element string) *planner.Need {
	need := guestWithGPU
	need.Hardware.Claims = slices.Clone(need.Hardware.Claims)
	need.Hardware.Claims[0].Element = element
	return &need
}

func reportGuest(need *planner.Need) changeReport {
	found, _ := identifyFinding(need.VM, need.Name, need.Hardware.Claims[0])
	return changeReport{Findings: []guestFinding{found}}
}

func mustAccept(t *testing.T, findings *Findings, guest, id string, report changeReport) {
	t.Helper()
	if _, err := findings.Accept(api.AcceptRequest{Guest: guest, Finding: id}, report); err != nil {
		t.Fatal(err)
	}
}

func expectAdmitted(t *testing.T, findings *Findings, need *planner.Need, want bool) {
	t.Helper()
	if problems := findings.CheckNeed(need); (len(problems) == 0) != want {
		t.Errorf("%s is refused with %q, want it admitted: %t", need.Name, problems, want)
	}
}

// openReleased returns a host on which release 0.8.0 has accepted gpuID.
func openReleased(t *testing.T, guest string) *Findings {
	t.Helper()
	journal := &historytest.Journal{}
	record := `{"host":"hv2","guest":"` + guest + `","finding":"` + gpuID + `","at":"2027-01-03T00:04:29Z"}`
	if err := journal.Put("accepted/"+gpuID, []byte(record)); err != nil {
		t.Fatal(err)
	}
	return openFindings(t, journal)
}

func TestIDOfAnotherGuestIsRefusedAfterARestart(t *testing.T) {
	journal := &historytest.Journal{}
	mustAccept(t, openFindings(t, journal), "plex", gpuID, reportGuest(&guestWithGPU))

	for name, report := range map[string]changeReport{"plex is reported": reportGuest(&guestWithGPU), "its host is down": {}} {
		findings := openFindings(t, journal)

		_, err := findings.Accept(api.AcceptRequest{Guest: "web", Finding: gpuID}, report)
		if !errors.Is(err, api.ErrInvalid) || !strings.Contains(err.Error(), "plex") {
			t.Errorf("%s: %v", name, err)
		}
		if list := findings.List(); len(list) != 1 || list[0].Guest != "plex" || list[0].GuestID != "id-plex" {
			t.Errorf("%s: listed %+v", name, list)
		}
	}
}

func TestUnreportedFindingIsBoundToTheNamedGuest(t *testing.T) {
	for name, c := range map[string]struct {
		guest      string
		guestID    planner.VMID
		isAdmitted bool
	}{
		"its name":                 {"plex", "", true},
		"its UUID":                 {"id-plex", "", true},
		"its resolved name":        {"plex", "id-plex", true},
		"another name":             {"web", "", false},
		"another guest's name":     {"web", "id-web", false},
		"a guest of the same name": {"plex", "id-other", false},
	} {
		t.Run(name, func(t *testing.T) {
			journal := &historytest.Journal{}
			mustAccept(t, openFindings(t, journal), c.guest, gpuID, changeReport{GuestID: c.guestID})

			findings := openFindings(t, journal)
			expectAdmitted(t, findings, &guestWithGPU, c.isAdmitted)

			mustAccept(t, findings, "plex", gpuID, changeReport{}) // as the refusal advises
			expectAdmitted(t, findings, &guestWithGPU, true)
		})
	}
}

func TestAcceptanceFollowsARenamedGuest(t *testing.T) {
	findings := openFindings(t, &historytest.Journal{})
	mustAccept(t, findings, "plex", gpuID, reportGuest(&guestWithGPU))

	renamed := guestWithGPU
	renamed.Name = "media"
	expectAdmitted(t, findings, &renamed, true)

	if _, err := findings.Remove(api.AcceptRequest{Guest: "media", Finding: gpuID}, changeReport{}); err != nil {
		t.Fatal(err)
	}
	expectAdmitted(t, findings, &renamed, false)
}

func TestAcceptanceIsBoundToOneElement(t *testing.T) {
	for name, id := range map[string]string{"current ID": serialID, "ID of release 0.8.0": gpuID} {
		t.Run(name, func(t *testing.T) {
			findings := openFindings(t, &historytest.Journal{})
			mustAccept(t, findings, "plex", id, reportGuest(withElement("devices/serial")))

			expectAdmitted(t, findings, withElement("devices/serial"), true)
			expectAdmitted(t, findings, withElement("devices/redirdev"), false)
			expectAdmitted(t, findings, &guestWithGPU, false) // it names no element

			if _, err := findings.Remove(api.AcceptRequest{Guest: "plex", Finding: id}, changeReport{}); err != nil {
				t.Fatal(err)
			}
			expectAdmitted(t, findings, withElement("devices/serial"), false)
		})
	}
}

func TestReleasedAcceptanceCoversAnyElementUntilItIsRenewed(t *testing.T) {
	findings := openReleased(t, "plex")
	expectAdmitted(t, findings, withElement("devices/serial"), true)
	expectAdmitted(t, findings, withElement("devices/redirdev"), true)

	mustAccept(t, findings, "plex", serialID, changeReport{})
	expectAdmitted(t, findings, withElement("devices/serial"), true)
	expectAdmitted(t, findings, withElement("devices/redirdev"), false)
}

// Release 0.8.0 may have stored the name of another guest.
func TestReleasedAcceptanceIsRemovedAsItIsListed(t *testing.T) {
	findings := openReleased(t, "web")
	guest := withElement("devices/serial")

	if _, err := findings.Remove(api.AcceptRequest{Guest: "plex", Finding: serialID}, reportGuest(guest)); err != nil {
		t.Fatal(err)
	}
	expectAdmitted(t, findings, guest, false)
}

func TestRefusalSaysThatAnAcceptanceHasLapsed(t *testing.T) {
	const lapsed = "has changed since it was accepted"
	findings := openFindings(t, &historytest.Journal{})
	mustAccept(t, findings, "plex", gpuID, reportGuest(&guestWithGPU))

	other := safety.NewFinding(safety.HostDevice, "it has a GPU", "02:00.0")
	need := guestWithGPU

	need.Hardware.Claims = []guestspec.Claim{other}
	if problems := findings.CheckNeed(&need); len(problems) != 1 || !strings.Contains(problems[0], lapsed) {
		t.Errorf("a changed GPU: %q", problems)
	}

	need.Hardware.Claims = append(need.Hardware.Claims, guestWithGPU.Hardware.Claims...)
	if problems := findings.CheckNeed(&need); len(problems) != 1 || strings.Contains(problems[0], lapsed) {
		t.Errorf("a second GPU: %q", problems)
	}
}
