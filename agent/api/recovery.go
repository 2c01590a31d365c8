package api

import (
	"fmt"
	"slices"

	"headroom/internal/names"
	"headroom/internal/units"
)

// The subjects of the causes and problems about HA's recovery. Their code is n_plus_1_lost.
const (
	SubjectHARecovery = "ha"
	SubjectHACrowding = "ha-memory"
)

// HACrowdingRemedy is that of the problem in health. Only the capacity report knows which change helps.
const HACrowdingRemedy = "run `headroom capacity`: it says how much memory would lack, and names a setting of HA if one prevents that"

// EndangeredGuest is one that HA may send to a host on which it cannot start.
type EndangeredGuest struct {
	VM   string `json:"vm"`
	Name string `json:"name"`
	// Host is empty if HA's rules leave none.
	Host   string `json:"host,omitempty"`
	Reason string `json:"reason"`
	// IsUnchecked means that Reason only says why it is unknown whether the guest can start there.
	IsUnchecked bool `json:"unchecked,omitempty"`
	// LacksAgent is true if that is because Host has no agent.
	LacksAgent bool `json:"lacks_agent,omitempty"`
}

// OverfilledHost is one to which HA would send more guests than its memory holds.
type OverfilledHost struct {
	Host     string  `json:"host"`
	ShortMiB float64 `json:"short_mib"`
	// FitsAtMeasuredUse is true if the memory lacks only if the guests boot at their full size.
	FitsAtMeasuredUse bool `json:"fits_at_measured_use,omitempty"`
	// WhyUnknown says why HA's choice cannot be predicted. The other fields then have the worst case.
	WhyUnknown string `json:"why_unknown,omitempty"`
	// Remedy is a change of HA's settings that is predicted to prevent it; empty: none was found.
	Remedy string `json:"remedy,omitempty"`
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
	var whyUnknown string
	fitsAtMeasuredUse := true
	for _, l := range c.Hosts {
		endangered = append(endangered, l.ListEndangered()...)
		switch o := l.Overfilled; {
		case o == nil:
		case o.WhyUnknown != "":
			whyUnknown = o.WhyUnknown
		default:
			overfilled = append(overfilled, o.Host)
			fitsAtMeasuredUse = fitsAtMeasuredUse && o.FitsAtMeasuredUse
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
		text := "N+1 at risk: the guests would fit after a failure, but HA would overfill the memory of " + listOnce(overfilled)
		if fitsAtMeasuredUse {
			text += atFullSize
		}
		causes = append(causes, VerdictCause{Code: CauseFailoverLost, Subject: SubjectHACrowding, Text: text + "."})
	}
	if len(unchecked) > 0 {
		causes = append(causes, VerdictCause{Code: CauseNotChecked, Subject: SubjectHARecovery, IsUnknown: true,
			Text: "HA may restart guests on " + listOnce(unchecked) + ", where headroom could not check that they start."})
	}
	if whyUnknown != "" {
		causes = append(causes, VerdictCause{
			Code:      CauseNotChecked,
			Subject:   SubjectHACrowding,
			IsUnknown: true,
			Text:      "It is not known whether HA would overfill a node after a failure: " + whyUnknown + ".",
		})
	}
	return causes
}

const atFullSize = " if they boot at full size"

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

	if l.Overfilled != nil {
		sentences = append(sentences, "Without "+l.Name+", "+l.Overfilled.explainShortage()+".")
	}
	return sentences
}

func (o *OverfilledHost) explainShortage() string {
	if o.WhyUnknown != "" {
		return fmt.Sprintf("HA may send %s more guests than its memory holds. Its choice is not known: %s", o.Host, o.WhyUnknown)
	}

	text := fmt.Sprintf("HA would send %s more guests than its memory holds, by %s", o.Host, units.FormatSize(o.ShortMiB))
	if o.FitsAtMeasuredUse {
		text += atFullSize
	}
	return text
}

// RuleBreach is a mandatory rule that HA, which does not know it, may break after the failure of a host.
type RuleBreach struct {
	VM         string `json:"vm"`
	Name       string `json:"name"`
	FailedHost string `json:"failed_host"`
	// Host is one that HA may choose. Reason completes "HA may restart it on that host, ".
	Host   string `json:"host"`
	Reason string `json:"reason"`
}

// Describe returns a sentence.
func (b RuleBreach) Describe() string {
	return "If " + b.FailedHost + " fails, HA may restart " + b.Name + " on " + b.Host + ", " + b.Reason + "."
}

// RuleBreaches has these fields of Capacity alone.
type RuleBreaches struct {
	Items      []RuleBreach `json:"rule_breaches,omitempty"`
	HACommands []string     `json:"ha_commands,omitempty"`
}

// CommonCPUType is the best CPU type that all hosts have.
type CommonCPUType struct {
	Name string `json:"name"`
	// Hosts cannot be drained, because Guests use the model of their CPUs.
	Hosts  []string `json:"hosts"`
	Guests []string `json:"guests"`
	// Commands set the type, on any node. It takes effect at a VM's next start.
	Commands []string `json:"commands"`
}
