package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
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
	const guests, calm = 100, 2 * time.Minute
	c, down, err := proxmox.Up(ctx, o.bin, o.schema)
	if err != nil {
		return section{err: err}
	}
	defer func() { out.err = errors.Join(out.err, down()) }()
	calls, err := c.CountCalls(ctx, guests, calm)
	f.CallsPerMinute, f.CallsPerMinuteMove, f.ReadyS = calls.InCalm, calls.WithMove, math.Ceil(calls.Ready.Seconds())
	return section{"Calls to the stand-in", fmt.Sprintf("An agent with %d VMs: the seconds from its start until each may move, and the most calls "+
		"in any minute. The stand-in takes as long for a VM's configuration, check and past as a real node did.", guests),
		fmt.Sprintf("| ready (s) | at the start | in %v of calm | with a move under HA |\n| --: | --: | --: | --: |\n| %.0f | %d | %d | %d |\n",
			calm, f.ReadyS, calls.AtStart, calls.InCalm, calls.WithMove), err}
}

func timeCopies(ctx context.Context, o *options, f *figures) (out section) {
	const told, slower, firstCounted = 5e9 / 8, 10, 3
	c, down, err := proxmox.Up(ctx, o.bin, o.schema)
	if err != nil {
		return section{err: err}
	}
	defer func() { out.err = errors.Join(out.err, down()) }()
	copies, err := c.TimeCopies(ctx, []int{512, 768, 384, 1024, 640}, told, slower)
	table, worst := "| move | memory (MiB) | predicted (s) | real (s) | error (%) |\n| --: | --: | --: | --: | --: |\n", 0.0
	for i, c := range copies {
		off := 100 * math.Abs(c.Predicted.Seconds()/c.Took.Seconds()-1)
		table += fmt.Sprintf("| %d | %d | %.1f | %.1f | %.0f |\n", i+1, c.MemoryMiB, c.Predicted.Seconds(), c.Took.Seconds(), off)
		if i+1 >= firstCounted {
			worst = max(worst, off)
			f.CopyTimeError = new(math.Round(worst))
		}
	}
	return section{"Times of copies", "Idle guests of the stand-in with full memory move one after the other. The agent is told 5 Gbit/s, and QEMU is " +
		"held to a tenth of that, which no answer of the API tells. The figure is the largest error from the third move on.", table, err}
}

// readReplies lets the driver's own test read the replies of a real node.
func readReplies(ctx context.Context, folder string, f *figures) section {
	folder, err := filepath.Abs(folder)
	if err != nil {
		return section{err: err}
	}
	cmd := exec.CommandContext(ctx, "go", "test", "-tags=libvirt_dlopen,replies", "-count=1", "-v", "-run=^TestRealReplies$",
		"headroom/agent/internal/driver/proxmox")
	cmd.Env = append(os.Environ(), "HEADROOM_REPLIES="+folder)
	out, err := cmd.CombinedOutput()
	all, right := bytes.Count(out, []byte("=== RUN   TestRealReplies/")), bytes.Count(out, []byte("--- PASS: TestRealReplies/"))
	if err != nil || all == 0 {
		err = fmt.Errorf("%d of %d replies are read right: %s", right, all, out)
	}
	if all > 0 {
		f.RepliesMisread = new(all - right)
	}
	return section{"Replies of a real node", "Replies and task logs of Proxmox VE 9.2, which are not part of the project, as the driver reads them. " +
		"What each one means is model-labelled.", fmt.Sprintf("| replies | misread |\n| --: | --: |\n| %d | %d |\n", all, all-right), err}
}
