package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"headroom/tests/proxmox"
)

type proxmoxFigures struct {
	Situations   int  `json:"proxmox_situations"`
	Wrong        int  `json:"proxmox_wrong"`
	SchemaErrors *int `json:"proxmox_schema_errors"`
}

func playSituations(ctx context.Context, o *options, all *figures) (out section) {
	c, down, err := proxmox.Up(ctx, o.bin, o.schema)
	if err != nil {
		return section{err: err}
	}
	defer func() { out.err = errors.Join(out.err, down()) }()
	f := &proxmoxFigures{}
	all.proxmoxFigures = f
	table := "| situation | result |\n| --- | --- |\n"
	for _, s := range proxmox.Situations() {
		if !o.match.MatchString(s.Name) || ctx.Err() != nil {
			continue
		}
		begun, result := time.Now(), "right"
		f.Situations++
		if err := c.Play(ctx, s); err != nil {
			f.Wrong++
			result = "WRONG"
			fmt.Fprintln(os.Stderr, err)
		}
		fmt.Fprintf(os.Stderr, "%s: %s, %.0f s\n", s.Name, result, time.Since(begun).Seconds())
		table += fmt.Sprintf("| %s | %s |\n", s.Name, result)
	}
	for _, request := range c.SchemaErrors() {
		fmt.Fprintln(os.Stderr, "against the schema:", request)
	}
	if o.schema != "" {
		f.SchemaErrors = new(len(c.SchemaErrors()))
	}
	return section{"A stand-in for Proxmox VE", "A situation is right if the agents say what they should, order as many moves as they should, " +
		"leave no lease, and the guest counts on where it belongs.", table, nil}
}

func countCalls(ctx context.Context, o *options, f *figures) (out section) {
	const guests, lasts = 100, 4 * time.Minute
	c, down, err := proxmox.Up(ctx, o.bin, o.schema)
	if err != nil {
		return section{err: err}
	}
	defer func() { out.err = errors.Join(out.err, down()) }()
	idle, moving, err := c.CountCalls(ctx, guests, lasts)
	f.CallsPerMinute, f.CallsPerMinuteMove = idle, moving
	return section{"Calls to the stand-in", fmt.Sprintf("The most calls in any minute of an agent with %d VMs, in its first %v, "+
		"in which it reads the VMs' details.", guests, lasts),
		fmt.Sprintf("| without a move | with a move under HA |\n| --: | --: |\n| %d | %d |\n", idle, moving), err}
}
