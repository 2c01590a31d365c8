package storage

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"headroom/agent/api"
	"headroom/tests/e2e/cephsite"
	"headroom/tests/lab/ceph"
	"headroom/tests/lab/cluster"
)

const (
	// hangTime is how long the client's writes must wait to count as harmed.
	hangTime = 15 * time.Second
	// electionTime is added for a cluster with several monitors, which must notice that one is gone.
	electionTime = 30 * time.Second
	// statisticsDelay lets Ceph's reports catch up with a setup.
	statisticsDelay = 8 * time.Second
)

func startVerdictCeph(ctx context.Context, s *cephsite.Site, isStretched bool) error {
	const settings = "mon_allow_pool_delete = true\nmon_allow_pool_size_one = true\nosd_recovery_sleep_hdd = 0\nosd_max_backfills = 8"
	options, script := ceph.Options{OSDs: s.Lab.Hosts(), HasManager: true, Settings: settings}, prepareRules
	if isStretched {
		options.MoreMonitors, script = s.Lab.Hosts(), "ceph osd set noout"
	}

	if err := s.StartCeph(ctx, options); err != nil {
		return err
	}
	if _, err := s.Ceph.Run(ctx, "sh", "-ec", script); err != nil || !isStretched {
		return err
	}
	return s.Ceph.EnableStretchMode(ctx)
}

func prepareVerdictSite(ctx context.Context, s *cephsite.Site, isStretched bool) error {
	if err := startVerdictCeph(ctx, s, isStretched); err != nil {
		return err
	}
	if err := errors.Join(s.InstallKeys(ctx), s.StartEmptyVM(ctx, s.Lab.Host(verdictHosts-1), "app")); err != nil {
		return err
	}
	if err := s.StartAgents(ctx, "advise", cluster.ProgramDefaults()); err != nil {
		return err
	}
	return s.IssueCredentials(ctx)
}

// layoutPlay is one layout on the site.
type layoutPlay struct {
	layout
	t         *testing.T
	site      *cephsite.Site
	isStopped [verdictHosts]bool // by OSD
	// isMonitorStopped is only used in stretch mode.
	isMonitorStopped [verdictHosts]bool
}

// play asks for the verdict, and then stops the target's daemons whatever that was.
func (p *layoutPlay) play(ctx context.Context) (result verdictResult, _ error) {
	if err := p.setUp(ctx); err != nil {
		return result, err
	}
	writer, err := p.site.StartWriter(ctx, strings.Fields(ceph.Pool+" "+p.inUse)...)
	if err != nil {
		return result, err
	}
	defer writer.Stop()

	if err := errors.Join(cephsite.Sleep(ctx, statisticsDelay), p.site.AwaitClean(ctx), p.causeTrouble(ctx)); err != nil {
		return result, err
	}
	if p.peer != peerBreaks {
		result.Drain, err = p.followRemedies(ctx, p.runDrain)
	}
	if err == nil {
		result.Maintain, err = p.followRemedies(ctx, p.runMaintain)
	}
	if err != nil {
		return result, err
	}

	if err := p.stopTarget(ctx, writer); err != nil {
		return result, err
	}
	limit := hangTime
	if p.isStretched {
		limit += electionTime
	}
	advances, err := writer.Advances(limit)
	result.IsHarmed = !advances
	writer.Stop()
	return result, errors.Join(err, p.restore(ctx))
}

func (p *layoutPlay) runScript(ctx context.Context, script string) error {
	_, err := p.site.Ceph.Run(ctx, "sh", "-ec", setupFunctions+script)
	return err
}

func (p *layoutPlay) setUp(ctx context.Context) error {
	if p.hasFileSystem {
		return p.site.Ceph.CreateFileSystem(ctx, p.site.Lab.Host(target), fileSystem)
	}
	return p.runScript(ctx, p.setup)
}

func (p *layoutPlay) causeTrouble(ctx context.Context) (err error) {
	switch p.peer {
	case peerIsDown:
		err = p.stopOSD(ctx, peer)
	case peerHangs:
		err = p.signalPeer(syscall.SIGSTOP)
	case peerIsDrained:
		_, err = p.site.Nodes[peer].Headroom(ctx, "drain", "--wait")
	}

	for _, host := range p.downOSDs {
		err = errors.Join(err, p.stopOSD(ctx, host))
	}
	for _, host := range p.downMonitors {
		err = errors.Join(err, p.stopMonitor(ctx, host), cephsite.Sleep(ctx, electionTime), p.awaitAnsweringStorage(ctx))
	}

	if p.lacksManager {
		return errors.Join(err, p.site.Ceph.SignalDaemon(ceph.Manager, syscall.SIGKILL))
	}
	return err
}

// awaitAnsweringStorage waits until the agents have seen the end of a hang, such as that of an election. Until then
// `maintain` rightly refuses.
func (p *layoutPlay) awaitAnsweringStorage(ctx context.Context) error {
	isHung := func(problem api.HealthProblem) bool {
		return problem.Code == "storage_hung" && problem.ClearSince.IsZero()
	}
	return cephsite.Await(ctx, 2*time.Minute, func() error {
		for _, n := range p.site.Nodes {
			status, err := n.Client.Status(ctx)
			if err != nil {
				return err
			}
			if slices.ContainsFunc(status.Problems, isHung) {
				return fmt.Errorf("%s still reports storage_hung", n.Host.Name())
			}
		}
		return nil
	})
}

func (p *layoutPlay) signalPeer(signal syscall.Signal) error {
	return p.site.Ceph.SignalDaemon(fmt.Sprint("osd.", peer), signal)
}

func (p *layoutPlay) stopOSD(ctx context.Context, id int) error {
	if p.isStopped[id] {
		return nil
	}
	p.isStopped[id] = true
	return p.site.Ceph.StopOSD(ctx, id)
}

func (p *layoutPlay) stopMonitor(ctx context.Context, host int) error {
	p.isMonitorStopped[host] = true
	return p.site.Ceph.StopMonitor(ctx, p.site.Lab.Host(host))
}

// stopTarget first makes sure that the peer's trouble alone does not harm the client.
func (p *layoutPlay) stopTarget(ctx context.Context, writer *cephsite.Writer) error {
	if p.peer == peerIsDrained {
		if err := p.stopOSD(ctx, peer); err != nil {
			return err
		}
	}
	advances, err := writer.Advances(time.Minute)
	if !advances {
		return errors.Join(errors.New("the client hangs before the stop"), err)
	}

	if p.hasFileSystem {
		err = p.site.Ceph.SignalDaemon(ceph.MetadataServer, syscall.SIGKILL)
	}

	var stops errgroup.Group
	stops.Go(func() error { return p.stopOSD(ctx, target) })
	if p.isStretched {
		stops.Go(func() error { return p.stopMonitor(ctx, target) })
	}
	return errors.Join(err, stops.Wait())
}

func (p *layoutPlay) restore(ctx context.Context) error {
	for host, isStopped := range p.isMonitorStopped {
		if !isStopped {
			continue
		}
		if err := p.site.Ceph.StartMonitor(ctx, p.site.Lab.Host(host)); err != nil {
			return err
		}
	}

	var steps errgroup.Group
	for id, isStopped := range p.isStopped {
		if isStopped {
			steps.Go(func() error { return p.site.Ceph.StartOSD(ctx, id) })
		}
	}
	if p.peer == peerHangs {
		steps.Go(func() error { return p.signalPeer(syscall.SIGCONT) })
	}
	if p.lacksManager {
		steps.Go(func() error { return errors.Join(p.runScript(ctx, "ceph mgr fail a"), p.site.Ceph.StartManager(ctx)) })
	}
	if p.hasFileSystem {
		steps.Go(func() error { return p.runScript(ctx, removeFileSystem) })
	}
	if p.setup != "" {
		steps.Go(func() error { return p.runScript(ctx, undoSetup) })
	}

	_, err := p.site.Nodes[peer].Headroom(ctx, "undrain")
	return errors.Join(err, steps.Wait())
}

// rebootCommand reports whether headroom lets the target go offline.
type rebootCommand func(ctx context.Context, flags []string) (allows bool, output string, err error)

var (
	advisedFlag     = regexp.MustCompile(`add (--accept \S+|--ignore-\w+)`)
	missingEvidence = regexp.MustCompile(`\(Ceph\) that does not answer|no manager of Ceph`)
)

// followRemedies adds every flag that a refusal advises, unless it names what the operator knows to be in use.
// A layout with flags of its own is a script that nobody watches.
func (p *layoutPlay) followRemedies(ctx context.Context, command rebootCommand) (*answer, error) {
	needed := map[string]string{extraPool: "--accept ceph-pool:" + extraPool, cephsite.FileSystem: "--accept ceph-fs:" + fileSystem}[p.inUse]
	var added []string
	for {
		allows, output, err := command(ctx, slices.Concat(p.flags, strings.Fields(strings.Join(added, " "))))
		p.t.Logf("%v:\n%s", added, output)
		if err == nil && !allows && !strings.HasSuffix(output, "exit code 5") {
			err = fmt.Errorf("neither an approval nor a refusal: %s", output)
		}
		result := &answer{Allows: allows, Flags: added, LacksEvidence: !allows && missingEvidence.MatchString(output)}

		for _, match := range advisedFlag.FindAllStringSubmatch(output, -1) {
			if match[1] != needed && !slices.Contains(added, match[1]) {
				added = append(added, match[1])
			}
		}
		if err != nil || allows || len(p.flags) > 0 || len(added) == len(result.Flags) {
			return result, err
		}
	}
}

func (p *layoutPlay) runDrain(ctx context.Context, flags []string) (bool, string, error) {
	const script = `export HEADROOM_SOCKET="$1"; shift; "$0" drain --wait "$@" 2>&1; printf "exit code $?"; "$0" undrain >/dev/null`
	n := p.site.Nodes[target]
	output, err := n.Host.Exec(ctx, append([]string{"sh", "-c", script, n.Program, n.Socket()}, flags...)...)
	return strings.HasSuffix(output, "exit code 0"), output, err
}

func (p *layoutPlay) runMaintain(ctx context.Context, flags []string) (isUpdated bool, output string, err error) {
	arguments := []string{"h1", "--timeout", "20s"}
	switch p.peer {
	case peerBreaks:
		arguments = slices.Insert(arguments, 0, "h0")
	case peerIsDrained: // as the run would advise
		arguments = append(arguments, "--skip", "h0")
	}

	output, err = p.site.Maintain(ctx, cephsite.Maintenance{Arguments: append(arguments, flags...), Update: func(host int) error {
		if host == peer {
			return p.stopOSD(ctx, peer)
		}
		isUpdated = true
		return nil
	}})
	return isUpdated, output, err
}
