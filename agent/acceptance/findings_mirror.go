package acceptance

import (
	"fmt"

	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/internal/blocker"
	"headroom/internal/guestspec"
	"headroom/internal/shell"
	"headroom/planner"
)

// newMirrorClaim is the same for all guests of one build of QEMU.
func newMirrorClaim(fault *platform.MirrorFault) guestspec.Claim {
	description := fmt.Sprintf("QEMU %s can lose writes in a live copy of local disks", fault.QEMU)

	claim := safety.NewFinding(safety.DiskCopy, description, "")
	claim.IsForAllGuests = true

	return claim
}

// HoldForMirror returns the blocker of a VM whose QEMU would lose writes in a live copy of its disks. For any other
// guest it returns the zero value, which a list ignores. acceptances is nil in an assessment.
//
// An acceptance is the consent to a drain, and may knowingly risk a loss. So optional migrations stay on hold.
func HoldForMirror(dom *platform.Domain, acceptances *Findings) blocker.Blocker {
	if dom.MirrorFault == nil {
		return blocker.Blocker{}
	}

	claim := newMirrorClaim(dom.MirrorFault)
	found, _ := identifyFinding(planner.VMID(dom.ID), dom.Name, claim) // the claim is well-formed

	if _, isAccepted := acceptances.Records().Find(found); isAccepted {
		return blocker.Newf(blocker.Held, "its use of QEMU %s, whose disk copies can lose writes", dom.MirrorFault.QEMU)
	}

	flags := "--offline"
	if dom.Blockers.Has(blocker.LocalDisks) {
		flags += " --with-disks"
	}

	remedy := fmt.Sprintf(
		"shut it down and use %s, or restart it with %s or a later fixed version",
		flags,
		dom.MirrorFault.FixedIn,
	)
	if acceptances != nil {
		const consent = "; if this version has the fix or you accept that risk for all its VMs, run `headroom accept %s %s` on %s"

		remedy += fmt.Sprintf(consent, shell.QuoteGuest(found.Guest, found.GuestID), found.ID, acceptances.host)
	}

	return blocker.New(blocker.DiskCopy, "its "+claim.Detail).WithRemedy(remedy)
}
