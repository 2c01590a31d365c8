package api

import "context"

func (f *fakeSource) Rules() []VMRules {
	return []VMRules{{VM: "v1", Name: "web", Rules: []Rule{{Kind: "host", Value: "beta", Level: "must"}}, Problem: "unknown element"}}
}

func (f *fakeSource) CheckRules(context.Context, string) RuleReport {
	return RuleReport{Rules: []CheckedRule{{State: RuleNotUnderstood}, {Rule: &f.Rules()[0].Rules[0], State: RuleHolds}}, Silent: []string{}}
}

func (f *fakeSource) ListVMIDs(context.Context) []NumberedGuest {
	return []NumberedGuest{{VMID: "100", Name: "web", Host: "hv1"}}
}

func (f *fakeSource) ChangeRules(context.Context, string, RuleChange) (VMRules, error) {
	return f.Rules()[0], nil
}

func (f *fakeSource) ListRuleBreaches(context.Context) (RuleBreaches, error) {
	return RuleBreaches{}, nil
}
