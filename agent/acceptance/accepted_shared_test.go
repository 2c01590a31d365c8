package acceptance

import (
	"testing"

	"headroom/agent/api"
	"headroom/agent/history/historytest"
	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/planner"
)

func newGuestWithSetting(name, key, value string) *planner.Need {
	var dom platform.Domain
	safety.ClaimUnknown(&dom, key, value)

	need := &planner.Need{VM: planner.VMID("id-" + name), Name: name}
	need.Hardware.Claims = dom.Hardware.Claims

	return need
}

func TestOneAcceptanceCoversAnUnknownKeyInAllGuests(t *testing.T) {
	web := newGuestWithSetting("web", "stamp", "uid=1")
	found, _ := identifyFinding(web.VM, web.Name, web.Hardware.Claims[0])

	findings := openFindings(t, &historytest.Journal{})
	expectAdmitted(t, findings, web, false)

	accepted, err := findings.Accept(api.AcceptRequest{Guest: "web", Finding: string(found.ID)}, changeReport{})
	if err != nil || !accepted.IsForAllGuests {
		t.Fatalf("%+v, %v", accepted, err)
	}

	expectAdmitted(t, findings, newGuestWithSetting("db", "stamp", "uid=2"), true)
	expectAdmitted(t, findings, newGuestWithSetting("web", "other", "uid=1"), false)
}

// Release 0.10.0 has bound such an acceptance to one guest and one value.
func TestReleasedAcceptanceOfAnUnknownKeyKeepsItsScope(t *testing.T) {
	web := newGuestWithSetting("web", "stamp", "uid=1")

	released := web.Hardware.Claims[0]
	released.IsForAllGuests = false
	found, _ := identifyFinding(web.VM, web.Name, released)

	findings := openFindings(t, &historytest.Journal{})
	mustAccept(t, findings, "web", string(found.ID), changeReport{GuestID: web.VM})

	expectAdmitted(t, findings, web, true)
	expectAdmitted(t, findings, newGuestWithSetting("web", "stamp", "uid=2"), false)
	expectAdmitted(t, findings, newGuestWithSetting("db", "stamp", "uid=1"), false)
}
