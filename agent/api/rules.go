package api

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"headroom/internal/rulekind"
)

// Rule is one rule of a VM, as it was understood.
type Rule struct {
	// Kind is mode, pin, priority, disks, private-networks, affinity, anti-affinity, host or partner.
	Kind  string `json:"kind"`
	Value string `json:"value"`
	// Level is must or should, and for a host also must-not or should-not. Other kinds have none.
	Level string `json:"level,omitempty"`
}

// String returns the rule in words.
func (r Rule) String() string {
	if phrase := rulekind.Find(r.Kind).Phrase; phrase != "" {
		return r.Level + " " + phrase + " " + r.Value
	}
	return r.Kind + " " + r.Value
}

// VMRules are the rules of one VM. If Problem says what is not understood, the VM does not move.
type VMRules struct {
	VM      string `json:"vm"` // UUID
	Name    string `json:"name"`
	Rules   []Rule `json:"rules"`
	Problem string `json:"problem,omitempty"` // what is not understood; such a VM does not move
	// Alias is a second name that rules may use: the configured one if other guests on the host have it too, or else a unique one.
	Alias string `json:"alias,omitempty"`
	// Origins says where a manager has each rule, by the rule in words.
	Origins map[string]string `json:"origins,omitempty"`
	// Contradictions names each pair of rules that cannot both hold, by one of the two in words.
	Contradictions map[string]string `json:"contradictions,omitempty"`
	// WhyStays says why the VM does not migrate for a broken preference.
	WhyStays string `json:"why_stays,omitempty"`
	// Transit is leaving or arriving while the VM migrates, and two hosts have it.
	Transit Transit `json:"transit,omitempty"`
}

// Transit is the part that a host's copy of a VM has in a migration. It is empty without one.
type Transit string

// The parts.
const (
	TransitLeaving  Transit = "leaving"
	TransitArriving Transit = "arriving"
)

// The states of a CheckedRule.
const (
	RuleHolds         = "holds"
	RuleBroken        = "broken"         // where the VMs run now contradicts it
	RuleUnmatched     = "unmatched"      // its name stands for no VM or host, or for several
	RuleNotUnderstood = "not-understood" // Rule is null
)

// CheckedRule says whether a rule holds. Note says why not.
type CheckedRule struct {
	VM     string `json:"vm"` // UUID
	VMName string `json:"vm_name"`
	// IsContradicted is true if the rule is broken by another rule of the VM.
	IsContradicted bool   `json:"contradicted,omitempty"`
	Host           string `json:"host"`
	Rule           *Rule  `json:"rule"`           // null if it is not understood
	State          string `json:"state"`          // holds, broken, unmatched or not-understood
	Note           string `json:"note,omitempty"` // why it does not hold
	// Origin is where a manager has the rule, such as in which tag.
	Origin string `json:"origin,omitempty"`
	// IsMissing is true if the rule is unmatched because no guest is defined with its name, on any host.
	IsMissing bool `json:"missing,omitempty"`
	// NamesAbsentGuest is true if the rule is unmatched because no running guest has its name.
	NamesAbsentGuest bool `json:"-"`
	// IsTooNew is true if an older agent would not migrate a VM with this rule. Note names its host.
	IsTooNew bool `json:"too_new,omitempty"`
}

// Warning says what is wrong with the rule. It is "" if the rule holds, or is a preference that
// is only not fulfilled.
func (r *CheckedRule) Warning() string {
	switch {
	case r.Rule == nil:
		return "a rule is not understood: " + r.Note
	case r.IsTooNew, r.IsContradicted, r.State == RuleUnmatched, r.State == RuleBroken && r.Rule.Level != rulekind.Should && r.Rule.Level != rulekind.ShouldNot:
		return fmt.Sprintf("rule %q: %s", r.Rule, r.Note)
	}
	return ""
}

// RuleReport has the rules of the cluster, sorted by VM.
type RuleReport struct {
	Rules  []CheckedRule `json:"rules"`
	Silent []string      `json:"silent"` // the hosts whose rules are missing, each with the reason
}

// RuleChange changes the rules of a VM, in the order of the fields. A rule to remove that has no
// value stands for all of its kind.
type RuleChange struct {
	Clear  bool   `json:"clear,omitempty"`  // first remove all rules, also those that are not understood
	Remove []Rule `json:"remove,omitempty"` // an empty value stands for all rules of the kind
	Add    []Rule `json:"add,omitempty"`
}

// RuleCommand says how to change a guest's rules on a platform where headroom cannot.
type RuleCommand struct {
	// IsRequired is false if headroom changes the rules itself. The rest is then empty.
	IsRequired bool `json:"required"`
	// Command is to be run on the guest's host; empty: its tags need no change.
	Command string `json:"command,omitempty"`
	// OtherSteps are needed too, such as the removal of an HA rule.
	OtherSteps []string `json:"other_steps,omitempty"`
}

// RulesTarget is the request for the rules of a host's VMs, for ReadHost.
const RulesTarget = "/rules"

var ruleRoutes = []route{{
	pattern: "GET /rules", access: forPeers,
	id: "rules", summary: "All VMs of this host with their rules",
	handler: answerItems(useGuests, GuestService.Rules),
}, {
	pattern: "GET /cluster/rules", access: forReaders,
	id: "checkRules", summary: "The rules of all VMs of the cluster, and whether they hold",
	parameters: []parameter{{name: "host", description: "only those of the VMs on this host (name or ID)"}},
	handler: answerRequest(useGuests, func(s GuestService, r *http.Request) (RuleReport, error) {
		return s.CheckRules(r.Context(), r.URL.Query().Get("host")), nil
	}),
}, {
	pattern: "GET /cluster/rules/breaches", access: forReaders,
	id: "ruleBreaches", summary: "The mandatory rules that HA may break after a failure, and the HA rules that prevent it",
	handler: answerRequest(useGuests, func(s GuestService, r *http.Request) (RuleBreaches, error) {
		return s.ListRuleBreaches(r.Context())
	}),
}, {
	pattern: "GET /vms/{vm}/rules/command", access: forPeers,
	id: "ruleCommand", summary: "Check a change of a VM's rules, and return the platform's command if headroom cannot make it",
	parameters: []parameter{vmParameter, {name: "kind", description: "that of the rules"}, {name: "level", description: "that of the rules"},
		{name: "value", description: "that of one rule; may be repeated"}, {name: "remove", description: "remove them", schema: "type: boolean"}},
	failures: []int{400, 404, 409},
	handler: answerRequest(useGuests, func(s GuestService, r *http.Request) (RuleCommand, error) {
		return s.FindRuleCommand(r.PathValue("vm"), parseRuleChange(r.URL.Query()))
	}),
}, {
	pattern: "POST /vms/{vm}/rules", access: forOperators, audit: "change-rules",
	id: "changeRules", summary: "Change the rules of a VM",
	parameters: []parameter{vmParameter},
	success:    "The rules as they are now",
	failures:   []int{400, 404, 409},
	handler: answerBody(useGuests, func(s GuestService, r *http.Request, req RuleChange) (VMRules, error) {
		return s.ChangeRules(r.Context(), r.PathValue("vm"), req)
	}),
}}

// Rules returns all VMs of the host with their rules.
func (c *Client) Rules(ctx context.Context) ([]VMRules, error) {
	return getList[VMRules](ctx, c, RulesTarget)
}

// CheckRules says whether the rules of the VMs on a host hold, or those of the whole cluster if host
// is empty.
func (c *Client) CheckRules(ctx context.Context, host string) (RuleReport, error) {
	return get[RuleReport](ctx, c, "/cluster/rules", url.Values{"host": {host}})
}

// ListRuleBreaches returns the mandatory rules that HA may break.
func (c *Client) ListRuleBreaches(ctx context.Context) (RuleBreaches, error) {
	return get[RuleBreaches](ctx, c, "/cluster/rules/breaches", nil)
}

// ChangeRules changes the rules of a VM of this host, and returns them as they are then.
func (c *Client) ChangeRules(ctx context.Context, vm string, change RuleChange) (VMRules, error) {
	return post[VMRules](ctx, c, "/vms/"+url.PathEscape(vm)+"/rules", change)
}

func parseRuleChange(query url.Values) RuleChange {
	var rules []Rule
	for _, value := range query["value"] {
		rules = append(rules, Rule{Kind: query.Get("kind"), Value: value, Level: query.Get("level")})
	}
	if len(rules) == 0 {
		rules = []Rule{{Kind: query.Get("kind"), Level: query.Get("level")}}
	}

	if query.Get("remove") == "true" {
		return RuleChange{Remove: rules}
	}
	return RuleChange{Add: rules}
}

// FindRuleCommand checks the addition or removal of rules of one kind and level, for a VM of this host. It changes nothing.
func (c *Client) FindRuleCommand(ctx context.Context, vm string, rules []Rule, isRemoval bool) (RuleCommand, error) {
	query := url.Values{"remove": {strconv.FormatBool(isRemoval)}}
	for _, r := range rules {
		query.Set("kind", r.Kind)
		query.Set("level", r.Level)
		query.Add("value", r.Value)
	}
	return get[RuleCommand](ctx, c, "/vms/"+url.PathEscape(vm)+"/rules/command", query)
}
