package api

import (
	"fmt"
	"slices"

	"headroom/agent/names"
	"headroom/internal/measure"
)

// The subjects of the causes and problems about HA's recovery. Their code is n_plus_1_lost.
const (
	SubjectHARecovery = "ha"
	SubjectHACrowding = "ha-memory"
)

// HACrowdingRemedy is what keeps HA from overfilling a host.
const HACrowdingRemedy = "set HA's scheduler to `static` in the datacenter's options, and give several nodes the same priority in HA's rules"

// EndangeredGuest is one that HA may send to a host on which it cannot start.
type EndangeredGuest struct {
	VM   string `json:"vm"`
	Name string `json:"name"`
	// Host is empty if HA's rules leave none.
	Host   string `json:"host,omitempty"`
	Reason string `json:"reason"`
	// IsUnchecked means that Reason only says why it is unknown whether the guest can start there.
	IsUnchecked bool `json:"unchecked,omitempty"`
}

// OverfilledHost is one to which HA would send more guests than its memory holds.
type OverfilledHost struct {
	Host     string  `json:"host"`
	ShortMiB float64 `json:"short_mib"`
}

// ListEndangered names the guests that HA may send to a host on which they are known not to start.
func (l Loss) ListEndangered() (guests []string) {
	for _, g := range l.Endangered {
		if !g.IsUnchecked {
			guests = append(guests, g.Name)
		}
	}
	return guests
}

// listRecoveryCauses returns what speaks against N+1 if HA chooses the hosts.
func (c Capacity) listRecoveryCauses() (causes []VerdictCause) {
	var endangered, overfilled, unchecked []string
	for _, l := range c.Hosts {
		endangered = append(endangered, l.ListEndangered()...)
		if l.Overfilled != nil {
			overfilled = append(overfilled, l.Overfilled.Host)
		}
		for _, g := range l.Endangered {
			if g.IsUnchecked {
				unchecked = append(unchecked, g.Host)
			}
		}
	}

	if len(endangered) > 0 {
		causes = append(causes, VerdictCause{Code: CauseFailoverLost, Subject: SubjectHARecovery,
			Text: "N+1 not met: after a failure, HA may choose a node that cannot start " + names.ListFew(endangered) + "."})
	}
	if len(overfilled) > 0 {
		causes = append(causes, VerdictCause{Code: CauseFailoverLost, Subject: SubjectHACrowding,
			Text: "N+1 at risk: the guests would fit after a failure, but HA would overfill the memory of " + listOnce(overfilled) + "."})
	}
	if len(unchecked) > 0 {
		causes = append(causes, VerdictCause{Code: CauseNotChecked, Subject: SubjectHARecovery, IsUnknown: true,
			Text: "HA may restart guests on " + listOnce(unchecked) + ", where headroom could not check that they start."})
	}
	return causes
}

func listOnce(hosts []string) string {
	slices.Sort(hosts)
	return names.ListFew(slices.Compact(hosts))
}

// ExplainRecovery says in whole sentences what HA may do wrong after the failure of the host.
func (l Loss) ExplainRecovery() (sentences []string) {
	for _, g := range l.Endangered {
		switch {
		case g.Host == "":
			sentences = append(sentences, fmt.Sprintf("Without %s, HA would not restart %s: %s.", l.Name, g.Name, g.Reason))
		case g.IsUnchecked:
			sentences = append(sentences, fmt.Sprintf("Without %s, HA may send %s to %s, which was not checked: %s.", l.Name, g.Name, g.Host, g.Reason))
		default:
			sentences = append(sentences, fmt.Sprintf("Without %s, HA may send %s to %s: %s.", l.Name, g.Name, g.Host, g.Reason))
		}
	}

	if o := l.Overfilled; o != nil {
		sentences = append(sentences, fmt.Sprintf("Without %s, HA would send %s more guests than its memory holds, by %s.",
			l.Name, o.Host, measure.Size(o.ShortMiB)))
	}
	return sentences
}
