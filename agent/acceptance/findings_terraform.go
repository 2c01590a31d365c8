package acceptance

import (
	"context"
	"fmt"

	"headroom/agent/api"
	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/internal/blocker"
	"headroom/internal/shell"
	"headroom/planner"
)

// terraformClaim is the same for every sign, so that an acceptance outlasts a change of tags or notes.
var terraformClaim = safety.NewFinding(safety.Terraform, "Terraform can recreate it after a migration", "")

// HoldForTerraform returns the blocker of a guest that has a sign of Terraform, and neither its owner's consent nor an
// acceptance. For any other guest it returns the zero value, which a list ignores. acceptances is nil in an assessment.
func HoldForTerraform(dom *platform.Domain, acceptances *Findings) blocker.Blocker {
	sign := dom.Terraform.FindHoldingSign()
	if sign == "" {
		return blocker.Blocker{}
	}

	found := identifyHold(planner.VMID(dom.ID), dom.Name)
	if _, isAccepted := acceptances.Records().Find(found); isAccepted {
		return blocker.Blocker{}
	}

	hold := blocker.Newf(blocker.Terraform, "Terraform can recreate it after a migration (%s)", sign)
	if acceptances == nil {
		return hold.WithRemedy("make its resource ignore the node, and " + dom.Terraform.HowToConsent)
	}

	const remedy = "prepare it as %s says, then %s, or run `%s %s`; if it is not Terraform's, run `%[3]s --not-terraform`"
	command := "headroom accept " + shell.QuoteGuest(found.Guest, found.GuestID)
	return hold.WithRemedy(fmt.Sprintf(remedy, api.Guide, dom.Terraform.HowToConsent, command, found.ID))
}

func identifyHold(guestID planner.VMID, guest string) guestFinding {
	found, _ := identifyFinding(guestID, guest, terraformClaim) // the claim is well-formed
	return found
}

// DeniesTerraform reports whether an operator has stated that a guest with a sign is not Terraform's.
func (f *Findings) DeniesTerraform(dom *platform.Domain) bool {
	if dom.Terraform.FindHoldingSign() == "" {
		return false
	}

	record, _ := f.Records().Find(identifyHold(planner.VMID(dom.ID), dom.Name))
	return record.NotTerraform
}

// nameHold completes a request with NotTerraform. It stands for the guest's hold, and for no other finding.
func (s *Service) nameHold(ctx context.Context, request *api.AcceptRequest) error {
	if !request.NotTerraform {
		return nil
	}

	guestID := s.gatherReport(ctx, request.Guest).GuestID
	if guestID == "" {
		return fmt.Errorf("guest %.80q: %w, or not the only one with that name: give its UUID", request.Guest, api.ErrNotFound)
	}

	request.Finding = string(identifyHold(guestID, request.Guest).ID)
	return nil
}

// ListHeldForTerraform returns the names of the guests that have that blocker.
func ListHeldForTerraform(guests []planner.VM) (held []string) {
	for i := range guests {
		if guests[i].Blockers.Has(blocker.Terraform) {
			held = append(held, guests[i].Name)
		}
	}
	return held
}

// AcceptTerraform lets all guests that the cluster holds for Terraform now leave this host, or removes those acceptances.
func (s *Service) AcceptTerraform(ctx context.Context, request api.TerraformAcceptRequest) (api.TerraformAcceptances, error) {
	defer s.refreshBlockers()

	if request.Remove {
		removed, err := s.opts.Accepted.removeConsents()
		return api.TerraformAcceptances{Acceptances: removed, Silent: []api.SilentHost{}}, err
	}

	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	replies := s.askForGuests(ctx)

	var held []guestFinding
	for _, c := range s.listCandidates(replies) {
		if c.claim == terraformClaim {
			held = append(held, c.guestFinding)
		}
	}

	stored, err := s.opts.Accepted.acceptAll(held, request.Reason)
	return api.TerraformAcceptances{Acceptances: stored, Silent: listSilent(replies, nil)}, err
}
