package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/agent/platform"
	"headroom/agent/rules"
	"headroom/planner"
)

// Rules returns all VMs of this host with their rules.
func (s *Source) Rules() []api.VMRules {
	view := s.opts.View()
	whyStays := map[string]string{}
	for _, open := range view.Planner.Preferences {
		whyStays[string(open.VM)] = open.WhyStays
	}

	list := view.VMs
	out := make([]api.VMRules, len(list))
	for i := range list {
		out[i] = rules.Describe(&list[i].Domain)
		out[i].WhyStays = whyStays[out[i].VM]

		if list[i].Domain.Incoming {
			out[i].Transit = api.TransitArriving
		} else if slices.Contains(view.Host.Outgoing, planner.VMID(out[i].VM)) {
			out[i].Transit = api.TransitLeaving
		}
	}
	return out
}

// CheckRules says whether the rules of the cluster hold, or those of the VMs on one host.
func (s *Source) CheckRules(ctx context.Context, host string) api.RuleReport {
	own := rules.Host{ID: string(s.opts.ID), Name: s.opts.Name, Zone: s.opts.Config().Mesh.Zone, VMs: s.Rules()}
	hosts, unreachable := []rules.Host{own}, []string{}
	hasRules := slices.ContainsFunc(own.VMs, func(vm api.VMRules) bool { return len(vm.Rules) > 0 })
	if hasRules || host != own.Name && host != own.ID {
		for _, r := range s.opts.Cluster.ReadAll(ctx, api.RulesTarget) {
			h := rules.Host{ID: string(r.Host.ID), Name: r.Host.Name, Zone: r.Host.Zone}
			list, problem := decodeReply[api.List[api.VMRules]](r)
			switch {
			case list != nil:
				h.VMs = list.Items
			case !r.Host.MayRunVMs():
			default:
				h.Unreachable, unreachable = true, append(unreachable, h.Name+": "+problem)
			}
			hosts = append(hosts, h)
		}
	}

	checked := rules.Check(hosts, host)
	if slices.ContainsFunc(checked, rules.NeedsRoster) {
		s.fetchRoster(ctx).MarkMissing(checked)
	}
	s.listRuleRevisions().MarkUnknown(checked)
	return api.RuleReport{Rules: checked, Silent: unreachable}
}

// ListRuleBreaches asks nobody on a platform without HA.
func (s *Source) ListRuleBreaches(ctx context.Context) (api.RuleBreaches, error) {
	if s.opts.Features.HA == nil {
		return api.RuleBreaches{}, nil
	}
	return s.opts.Failover.ListRuleBreaches(ctx)
}

// listRuleRevisions includes the members that are down or asleep, unless gossip has forgotten their tags.
func (s *Source) listRuleRevisions() rules.Revisions {
	revisions := rules.Revisions{}
	for _, h := range s.opts.Cluster.ListHosts() {
		if tags := &h.Gossip.Tags; h.IsMember() && !h.IsSelf && tags.Version > 0 {
			revisions[h.Name] = tags.RuleRevision
		}
	}
	return revisions
}

// checkRuleChange compares a change with the members of the cluster, including those that are down or asleep.
func (s *Source) checkRuleChange(change api.RuleChange) error {
	hosts := []rules.Host{{ID: string(s.opts.ID), Name: s.opts.Name, Zone: s.opts.Config().Mesh.Zone}}
	for _, h := range s.opts.Cluster.ListHosts() {
		if h.IsMember() && !h.IsSelf {
			hosts = append(hosts, rules.Host{ID: string(h.ID), Name: h.Name, Zone: h.Zone, Unreachable: !h.CanAnswer()})
		}
	}

	return cmp.Or(s.listRuleRevisions().CheckChange(change), rules.CheckHostNames(hosts, change.Add))
}

// FindRuleCommand checks a change of a VM's rules, and changes nothing.
func (s *Source) FindRuleCommand(vm string, change api.RuleChange) (api.RuleCommand, error) {
	v, err := s.findVM(vm)
	if err != nil {
		return api.RuleCommand{}, err
	}

	changed := v.Domain.Metadata.Clone()
	if err := cmp.Or(s.checkRuleChange(change), rules.Change(&changed, change)); err != nil {
		return api.RuleCommand{}, fmt.Errorf("rules of %s: %w", v.Domain.Name, err)
	}

	if finder := s.opts.Features.RuleCommands; finder != nil {
		return finder.FindRuleCommand(&v.Domain, &changed)
	}
	return api.RuleCommand{}, nil
}

// ChangeRules changes the rules of a VM of this host.
func (s *Source) ChangeRules(ctx context.Context, vm string, change api.RuleChange) (api.VMRules, error) {
	v, err := s.findVM(vm)
	if err != nil {
		return api.VMRules{}, err
	}
	out := api.VMRules{VM: v.Domain.ID, Name: v.Domain.Name}
	if err := s.checkRuleChange(change); err != nil {
		return api.VMRules{}, fmt.Errorf("rules of %s: %w", out.Name, err)
	}

	err = s.opts.Mover.EditMetadata(ctx, planner.VMID(out.VM), func(m *platform.Metadata) error {
		if m.Lease != "" { // the destination may have its copy of the metadata already
			return fmt.Errorf("%w: %s is migrating; change its rules where it runs afterwards", api.ErrConflict, out.Name)
		}
		if err := rules.Change(m, change); err != nil {
			return err
		}
		out.Rules = rules.List(m)
		return nil
	})
	if errors.Is(err, platform.ErrNoSuchDomain) {
		err = fmt.Errorf("%w: %w", api.ErrNotFound, err)
	}
	if err != nil {
		return api.VMRules{}, fmt.Errorf("rules of %s: %w", out.Name, err)
	}
	var words []string
	for _, r := range out.Rules {
		words = append(words, r.String())
	}
	s.publish("rules", out.VM, "the rules of "+out.Name+" are: "+cmp.Or(strings.Join(words, "; "), "none"))
	return out, nil
}
