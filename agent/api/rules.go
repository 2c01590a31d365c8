package api

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
)

// RuleSource tells and changes the rules that owners gave their VMs. A Source may also be a
// RuleSource; otherwise the server has no such routes.
type RuleSource interface {
	// Rules returns all VMs of this host with their rules.
	Rules() []VMRules
	// CheckRules asks all hosts for their VMs, and says whether each rule holds. With a host's name
	// or ID it returns only the rules of the VMs there.
	CheckRules(ctx context.Context, host string) RuleReport
	ChangeRules(ctx context.Context, vm string, change RuleChange) (VMRules, error)
}

// Rule is one rule of a VM, as it was understood.
type Rule struct {
	// Kind is mode, pin, disks, private-networks, affinity, anti-affinity, host or partner.
	Kind  string `json:"kind"`
	Value string `json:"value"`
	// Level is must or should, and for a host also must-not or should-not. Other kinds have none.
	Level string `json:"level,omitempty"`
}

// String returns the rule in words.
func (r Rule) String() string {
	switch r.Kind {
	case "affinity":
		return r.Level + " run with " + r.Value
	case "anti-affinity":
		return r.Level + " run apart from " + r.Value
	case "host":
		return r.Level + " run on " + r.Value
	}
	return r.Kind + " " + r.Value
}

// VMRules are the rules of one VM. If Problem says what is not understood, the VM does not move.
type VMRules struct {
	VM      string `json:"vm"`
	Name    string `json:"name"`
	Rules   []Rule `json:"rules"`
	Problem string `json:"problem,omitempty"`
}

// The states of a CheckedRule.
const (
	RuleHolds         = "holds"
	RuleBroken        = "broken"         // where the VMs run now contradicts it
	RuleUnmatched     = "unmatched"      // its name stands for no VM or host, or for several
	RuleNotUnderstood = "not-understood" // Rule is null
)

// CheckedRule says whether a rule holds. Note says why not.
type CheckedRule struct {
	VM     string `json:"vm"`
	VMName string `json:"vm_name"`
	Host   string `json:"host"`
	Rule   *Rule  `json:"rule"`
	State  string `json:"state"`
	Note   string `json:"note,omitempty"`
}

// Warning says what is wrong with the rule. It is "" if the rule holds, or is a preference that
// is only not fulfilled.
func (r *CheckedRule) Warning() string {
	switch {
	case r.Rule == nil:
		return "a rule is not understood: " + r.Note
	case r.State == RuleUnmatched, r.State == RuleBroken && r.Rule.Level != "should" && r.Rule.Level != "should-not":
		return fmt.Sprintf("rule %q: %s", r.Rule, r.Note)
	}
	return ""
}

// RuleReport has the rules of the cluster, sorted by VM.
type RuleReport struct {
	Rules []CheckedRule `json:"rules"`
	// Silent says for each host whose rules are missing why they are.
	Silent []string `json:"silent"`
}

// RuleChange changes the rules of a VM, in the order of the fields. A rule to remove that has no
// value stands for all of its kind.
type RuleChange struct {
	// Clear removes all rules, also those that are not understood.
	Clear  bool   `json:"clear,omitempty"`
	Remove []Rule `json:"remove,omitempty"`
	Add    []Rule `json:"add,omitempty"`
}

// RulesTarget is the request for the rules of a host's VMs, for ReadHost.
const RulesTarget = "/rules"

func addRuleRoutes(mux *http.ServeMux, s RuleSource) {
	handle(mux, "GET "+RulesTarget, func(*http.Request) (any, error) { return newList(s.Rules()), nil })
	handle(mux, "GET /cluster/rules", func(r *http.Request) (any, error) {
		return s.CheckRules(r.Context(), r.URL.Query().Get("host")), nil
	})
	handle(mux, "POST /vms/{vm}/rules", func(r *http.Request) (any, error) {
		change, err := decodeBody[RuleChange](r)
		if err != nil {
			return nil, err
		}
		return s.ChangeRules(r.Context(), r.PathValue("vm"), change)
	})
}

// Rules returns all VMs of the host with their rules.
func (c *Client) Rules(ctx context.Context) ([]VMRules, error) {
	return getList[VMRules](ctx, c, RulesTarget)
}

// CheckRules says whether the rules of the VMs on a host hold, or those of the whole cluster if host
// is empty.
func (c *Client) CheckRules(ctx context.Context, host string) (RuleReport, error) {
	return get[RuleReport](ctx, c, "/cluster/rules", url.Values{"host": {host}})
}

// ChangeRules changes the rules of a VM of this host, and returns them as they are then.
func (c *Client) ChangeRules(ctx context.Context, vm string, change RuleChange) (VMRules, error) {
	return post[VMRules](ctx, c, "/vms/"+url.PathEscape(vm)+"/rules", change)
}
