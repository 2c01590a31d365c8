// Command harm moves VMs in situations that real sites have, and counts what goes wrong. Each
// VM writes numbered records to a disk on shared storage. In some situations the VM must move,
// in others it must stay, with a reason that names the obstacle. In the rest something breaks
// in mid-migration, and the VM may do either, unharmed.
//
// The situations are in moves.go, obstacles.go, networks.go, definitions.go and breakdowns.go,
// play.go plays one of them, and blackout.go measures how long a VM stands still. The last line of the output is one JSON
// object. With -doc the command also writes docs/benchmarks/harm.md.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"headroom/tests/bench/report"
	"headroom/tests/cluster"
	"headroom/tests/faults"
	"headroom/tests/lab"
)

// figures is what the command prints.
type figures struct {
	Situations          int `json:"situations"`
	MigrationsCompleted int `json:"migrations_completed"`
	// These should be 0.
	VMsHarmed           int `json:"vms_harmed"` // ended, run twice, or are not as they were
	RecordsLost         int `json:"records_lost"`
	WrongDiskOpens      int `json:"wrong_disk_opens"`
	StuckHosts          int `json:"stuck_hosts"`          // cannot plan, or have a migration that does not end
	UnexplainedRefusals int `json:"unexplained_refusals"` // without the reason that an operator needs
	NeedlessRefusals    int `json:"needless_refusals"`
	VMsOffNetwork       int `json:"vms_off_network"` // have lost a connection
	LateRefusals        int `json:"late_refusals"`   // doctor said yes, and the move was refused or failed
	SecretsShown        int `json:"secrets_shown"`   // logs and outputs with a password
	blackoutFigures
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "harm:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) (err error) {
	bin := flag.String("bin", "bin/headroom", "the headroom binary")
	only := flag.String("only", "", "play only situations whose name matches this regular expression; \"blackout\" and \"viewer\" measure that")
	doc := flag.String("doc", "", "write the results to this Markdown page, if all situations are played")
	flag.Parse()
	if err := lab.StorageAvailable(); err != nil {
		return err
	}
	page := report.NewPage("Harm", pageSummary, "make bench-harm")
	selected, err := regexp.Compile(*only)
	if err != nil {
		return fmt.Errorf("-only: %w", err)
	}
	b := &bench{only: selected, outcomes: map[string]string{}}
	if err := b.startLab(ctx, *bin); err != nil {
		return errors.Join(err, b.stopLab())
	}
	defer func() { err = errors.Join(err, b.stopLab()) }()
	failed := b.playAll(ctx)
	for _, s := range []struct{ title, howToRead, table string }{
		{"Moves", "In these situations the VM must move, and be as before at its destination.", b.table(moves)},
		{"Obstacles", "In these situations the VM must stay, and headroom must say why.", b.table(obstacles)},
		{"Networks", "The VM keeps its connections, or it stays. Where headroom gives advice, that is followed, and the VM must move.", b.table(networks)},
		{"Definitions", "What a VM's definition names on its host, and what libvirt keeps beside it. Advice is followed here too.", b.table(definitions)},
		{"Large VMs", fmt.Sprintf("These write to their memory all the time. The link carries %d MiB/s.", linkMiBs), b.table(largeVMs)},
		{"Breakdowns", "Something breaks while the VM moves; it must run on one of the two hosts, and both must go on working.", b.table(breakdowns)},
		{"Blackout", "The time in which a moving VM runs on neither host.", b.blackout.table()},
	} {
		page.ShowSection(s.title, s.howToRead, s.table)
	}
	if *doc != "" && *only == "" && failed == nil {
		if err := page.WriteFile(*doc); err != nil {
			return err
		}
	}
	b.figures.blackoutFigures = b.blackout.figures()
	return errors.Join(failed, json.NewEncoder(os.Stdout).Encode(b.figures))
}

const pageSummary = "What happens to VMs in situations that real sites have. Two real libvirt hosts and shared storage on one machine move emulated guests. " +
	"Each guest writes numbered records to its disk, and afterwards every record must be there. " +
	"It also holds a TCP connection, which must go on working."

// bench is the lab, and what was found out in it.
type bench struct {
	lab     *lab.Lab
	cluster *cluster.Cluster
	only    *regexp.Regexp

	mu       sync.Mutex
	figures  figures           // guarded by mu
	outcomes map[string]string // by the situation's name; guarded by mu
	blackout blackout
}

// quota is the CPU capacity of each host in cores, whatever else runs on the machine.
const quota = 1.5

// startLab starts two hosts with shared storage, which a third one serves.
func (b *bench) startLab(ctx context.Context, bin string) error {
	var err error
	if b.lab, err = lab.Up(ctx, lab.Options{Name: fmt.Sprintf("harm%d", os.Getpid()), Hosts: 3, Quota: quota}); err != nil {
		return fmt.Errorf("start the lab: %w", err)
	}
	if err := b.lab.ShareStorage(ctx, b.lab.Host(2)); err != nil {
		return err
	}
	if err := os.Mkdir(b.vouchedFolder(), 0o755); err != nil {
		return err
	}
	b.cluster, err = cluster.New(ctx, b.lab, bin)
	return err
}

func (b *bench) stopLab() error {
	var err error
	if b.cluster != nil {
		err = b.cluster.Stop()
	}
	if b.lab != nil {
		err = errors.Join(err, b.lab.Down(context.Background()))
	}
	return err
}

// lanes is how many situations are played side by side.
const lanes = 4

// playAll first plays the situations that concern only their own VM, side by side, and then
// the others one by one. The last ones need copies that take some seconds.
func (b *bench) playAll(ctx context.Context) error {
	settings := faults.AgentSettings()
	maps.Copy(settings, map[string]string{"planner.max_incoming": "4", "planner.max_outgoing": "4"})
	maps.Copy(settings, b.siteSettings())
	slow := maps.Clone(settings)
	delete(settings, "migration.bandwidth_bytes_per_s")
	var together, alone []situation
	for _, s := range slices.Concat(moves, obstacles, networks, definitions) {
		if s.alone {
			alone = append(alone, s)
		} else {
			together = append(together, s)
		}
	}
	err := b.withAgents(ctx, settings, func() error {
		err := errors.Join(b.playList(ctx, together, lanes), b.playList(ctx, alone, 1))
		if b.only.MatchString("blackout") {
			err = errors.Join(err, b.blackout.measure(ctx, b.cluster))
		}
		if b.only.MatchString("viewer") {
			err = errors.Join(err, b.blackout.measureConsole(ctx, b.cluster))
		}
		return err
	})
	err = errors.Join(err, b.withAgents(ctx, slow, func() error { return b.playList(ctx, breakdowns, 1) }))
	settings["migration.bandwidth_bytes_per_s"] = strconv.Itoa(linkMiBs << 20)
	return errors.Join(err, b.withAgents(ctx, settings, func() error { return b.playList(ctx, largeVMs, 1) }))
}

func (b *bench) withAgents(ctx context.Context, settings map[string]string, fn func() error) error {
	err := b.cluster.Configure("advise", settings)
	if err == nil {
		err = b.cluster.Start(ctx)
	}
	if err == nil {
		err = errors.Join(fn(), b.countSecrets(ctx))
	}
	return errors.Join(err, b.cluster.Stop())
}

// playList plays situations, n at a time.
func (b *bench) playList(ctx context.Context, list []situation, n int) error {
	next := make(chan situation)
	errs := make([]error, n)
	var wg sync.WaitGroup
	for lane := range n {
		wg.Go(func() {
			for s := range next {
				begun := time.Now()
				outcome, err := b.play(ctx, s)
				if err != nil {
					outcome = "NOT PLAYED: " + err.Error()
					errs[lane] = errors.Join(errs[lane], fmt.Errorf("%s: %w", s.name, err))
				}
				fmt.Fprintf(os.Stderr, "%4.0f s  %s: %s\n", time.Since(begun).Seconds(), s.name, outcome)
				b.mu.Lock()
				b.outcomes[s.name] = outcome
				b.mu.Unlock()
			}
		})
	}
	for _, s := range list {
		if b.only.MatchString(s.name) && ctx.Err() == nil {
			next <- s
		}
	}
	close(next)
	wg.Wait()
	return errors.Join(errs...)
}

func (b *bench) table(list []situation) string {
	out := "| situation | outcome |\n| --- | --- |\n"
	for _, s := range list {
		if outcome, ok := b.outcomes[s.name]; ok {
			out += fmt.Sprintf("| %s | %s |\n", s.name, strings.ReplaceAll(outcome, "|", "\\|"))
		}
	}
	return out
}
