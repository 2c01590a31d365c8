package safety

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"headroom/agent/platform"
	"headroom/internal/finding"
	"headroom/internal/guestspec"
)

// A finding is a part of a guest whose safety only an operator can judge, such as a raw argument or a GPU. The source
// sends it as a claim, and a destination refuses the guest until its own operator has accepted that finding.

// The kinds of a guest's findings.
const (
	RawSetting     finding.Kind = "raw-setting"
	UnknownSetting finding.Kind = "unknown-setting"
	HostDevice     finding.Kind = "device"
	HostFile       finding.Kind = "file"
	HostNetwork    finding.Kind = "network"
	HostTopology   finding.Kind = "topology"
	// Privilege works on any host, but would let a compromised source attack the destination.
	Privilege finding.Kind = "privilege"
	// Terraform and DiskCopy are no claims: the guest's own host holds it, so that is where they are accepted.
	Terraform finding.Kind = "terraform"
	DiskCopy  finding.Kind = "disk-copy"
)

const (
	// KindFinding is the claim of a finding. Place is its kind, Detail its description, and Value a digest of its content.
	KindFinding = finding.ClaimKind
)

// NewFinding returns the claim of a finding. Its acceptance lapses when the description or the content changes.
// The content may be secret, and is not sent.
func NewFinding(kind finding.Kind, description, content string) guestspec.Claim {
	digest := sha256.Sum256([]byte(description + "\x00" + content))
	return guestspec.Claim{Kind: KindFinding, Place: string(kind), Detail: description, Value: fmt.Sprintf("%x", digest)}
}

// ClaimFinding adds a finding to a guest.
func ClaimFinding(dom *platform.Domain, kind finding.Kind, description, content string) {
	addClaim(dom, NewFinding(kind, description, content))
}

// FileJudge is for a platform on which it depends on the destination whether a guest's file is a finding.
type FileJudge interface {
	// SelectFileClaims returns those claims of a guest that a destination judges.
	SelectFileClaims(claims []guestspec.Claim) []guestspec.Claim
	// JudgeFileClaim returns the finding that a claim stands for, and whether this host needs no acceptance of it.
	// With DepthSurvey it does not wait for storage, and may permit too much.
	JudgeFileClaim(claim guestspec.Claim, depth Depth) (finding guestspec.Claim, isPermitted bool)
}

// DigestFindings returns a text that changes with the findings of a guest; "" if it has none.
func DigestFindings(dom *platform.Domain) string {
	var digests strings.Builder
	for _, claim := range dom.Hardware.Claims {
		if claim.Kind == KindFinding {
			digests.WriteString(claim.Value)
		}
	}
	return digests.String()
}
