package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"headroom/tests/bench/report"
)

// series has the costs of one method, a round each.
type series []cost

func (s series) list(field func(cost) float64) (values []float64) {
	for _, c := range s {
		values = append(values, field(c))
	}

	return values
}

func seconds(c cost) float64   { return c.seconds }
func sentGiB(c cost) float64   { return c.sentGiB }
func agentsCPU(c cost) float64 { return c.agentsCPU }
func qemuCPU(c cost) float64   { return c.qemuCPU }

// divide returns the ratio of each round.
func divide(ours, theirs []float64) (ratios []float64) {
	for round := range ours {
		ratios = append(ratios, ours[round]/theirs[round])
	}

	return ratios
}

// compare migrates with each method in turn, and checks that the memory has not changed.
func (o *options) compare(ctx context.Context, p *pair, kind content, methods ...method) (map[method]series, error) {
	if err := fillMemory(ctx, p.from.Host, p.vm, kind); err != nil {
		return nil, err
	}

	before, err := digestMemory(p.from.Host, p.vm)
	if err != nil {
		return nil, err
	}

	costs := map[method]series{}

	for range o.rounds {
		for _, m := range methods {
			c, err := p.migrate(ctx, m)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", m.name, err)
			}

			costs[m] = append(costs[m], c)
		}
	}

	after, err := digestMemory(p.from.Host, p.vm)
	if err == nil && after != before {
		err = errors.New("the memory has changed")
	}

	return costs, err
}

// slowCase is one group of rows of the table of the slow link.
type slowCase struct {
	content content
	methods []method
	figure  string // for headroom's time against that of virsh
}

func (o *options) measureSlowLink(ctx context.Context, r *results) error {
	var table strings.Builder

	table.WriteString("| hypervisor | memory | method | seconds | against virsh | GiB sent | CPU seconds of the " +
		"source's QEMU | of both agents |\n| --- | --- | --- | --: | --: | --: | --: | --: |\n")

	err := o.measureCases(ctx, r, &table, "",
		slowCase{realGuest, []method{byVirsh, byHeadroom, byMultifd}, "oldest_link_bound_copy_ratio"},
		slowCase{randomData, []method{byVirsh, byHeadroom}, "link_bound_random_ratio"})
	if err != nil {
		return err
	}

	if o.newerRoot != "" {
		err = o.measureCases(ctx, r, &table, o.newerRoot,
			slowCase{realGuest, []method{byVirsh, byHeadroom, byMultifd, byTunedVirsh}, "link_bound_copy_ratio"})
	}

	r.page.ShowSection("A slow link", fmt.Sprintf("An idle VM migrates between two hosts of the lab, over %d "+
		"Mbit/s. It holds 2 GiB of random data, or the memory of a real guest with Debian, PostgreSQL and an application in "+
		"Python. The time is that of the whole command. Medians of %d rounds, with their range; each "+
		"round runs every method in turn. The memory has the same digest afterwards. Both hosts share the machine's "+
		"cores, and libvirt has zstd only from version 9.4 on.", o.mbps, o.rounds), table.String())

	return err
}

func (o *options) measureCases(
	ctx context.Context,
	r *results,
	table *strings.Builder,
	root string,
	cases ...slowCase,
) error {
	return withPairs(ctx, root, []string{o.program}, func(pairs []*pair) error {
		p := pairs[0]

		versions, err := p.findVersions(ctx)
		if err = errors.Join(err, p.limitLink(ctx, o.mbps), p.startGuest(ctx)); err != nil {
			return err
		}

		for _, c := range cases {
			costs, err := o.compare(ctx, p, c.content, c.methods...)
			if err != nil {
				return err
			}

			for _, m := range c.methods {
				s := costs[m]
				ratios := divide(s.list(seconds), costs[byVirsh].list(seconds))
				fmt.Fprintf(table, "| %s | %s | %s | %s | %s | %.2f | %.1f | %.1f |\n", versions, c.content, m.name,
					spread(s.list(seconds), "%.1f"), spread(ratios, "%.2f"), report.MedianOrZero(s.list(sentGiB)),
					report.MedianOrZero(s.list(qemuCPU)), report.MedianOrZero(s.list(agentsCPU)))

				if m == byHeadroom {
					r.figures[c.figure] = report.MedianOrZero(ratios)
				}
			}
		}

		return nil
	})
}

func (o *options) measureFastLink(ctx context.Context, r *results) error {
	reference, err := o.findReference(ctx)
	if err != nil {
		return err
	}

	costs := make([]series, 2)

	err = withPairs(ctx, "", []string{o.program, reference}, func(pairs []*pair) error {
		for _, p := range pairs {
			if err := errors.Join(p.startGuest(ctx), fillMemory(ctx, p.from.Host, p.vm, realGuest)); err != nil {
				return err
			}
		}

		for turn := range 2 * fastRounds {
			c, err := pairs[turn%2].migrate(ctx, byHeadroom)
			if err != nil {
				return err
			}

			costs[turn%2] = append(costs[turn%2], c)
		}

		return nil
	})
	if err != nil {
		return err
	}

	table := "| agents | CPU seconds of both | seconds | GiB sent |\n| --- | --: | --: | --: |\n"
	for i, name := range []string{"this version", referenceVersion} {
		table += fmt.Sprintf("| %s | %s | %s | %s |\n", name, spread(costs[i].list(agentsCPU), "%.2f"),
			spread(costs[i].list(seconds), "%.1f"), spread(costs[i].list(sentGiB), "%.2f"))
	}

	ratios := divide(costs[0].list(agentsCPU), costs[1].list(agentsCPU))
	r.figures["fast_link_cpu_ratio"] = report.MedianOrZero(ratios)
	r.page.ShowSection("A fast link", fmt.Sprintf("The real guest's memory migrates over a link without a limit, %d "+
		"times with each version in turn. This version takes %s times the CPU time.", fastRounds, spread(ratios, "%.2f")), table)

	return nil
}

// fastRounds are more than those of the slow link, since each is short.
const fastRounds = 7
