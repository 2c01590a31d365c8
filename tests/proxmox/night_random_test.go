package proxmox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/rolling"
)

// TestRandomNights has backups, tied guests, slow boots, a window, and a command that is killed or interrupted,
// and then repeated or aborted.
func TestRandomNights(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+*clusters; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			playNight(t, func(n *night) {
				r := &randomNight{night: n, random: rand.New(rand.NewPCG(seed, 137)), homes: map[*guest]home{}}
				r.drawCluster()
				r.checkGuests(r.playAttempts())
			})
		})
	}
}

type randomNight struct {
	*night

	random *rand.Rand
	homes  map[*guest]home
	// backupEnd is zero without a backup.
	backupEnd time.Time
}

// home is how a guest was before the night.
type home struct {
	node      string
	isUnderHA bool
}

func (r *randomNight) drawDuration(limit time.Duration) time.Duration {
	return time.Duration(1+r.random.IntN(int(limit.Seconds()))) * time.Second
}

func (r *randomNight) drawCluster() {
	for i := range 3 + r.random.IntN(5) {
		at := home{r.nodes[r.random.IntN(3)], r.random.IntN(2) == 0}
		name, edit := fmt.Sprint("vm", i), func(*guest) {}

		if r.random.IntN(3) == 0 {
			name, edit = "tied-"+name, func(g *guest) {
				passDevice(g)
				g.shutdownTime = r.drawDuration(3 * time.Minute)
			}
		}

		r.homes[r.addVM(name, at.node, at.isUnderHA, edit)] = at
	}

	if r.random.IntN(2) == 0 {
		job := backupJob{id: "nightly", runsAt: time.Now().Add(3*time.Minute + r.drawDuration(15*time.Minute))}
		timePerGuest := r.drawDuration(3 * time.Minute)
		lasts := timePerGuest * time.Duration(len(r.homes))

		r.scheduleBackup(job, timePerGuest)
		r.noteLastBackup(job, lasts)
		r.backupEnd = job.runsAt.Add(lasts)
	}

	r.startAgents()
	r.bootTime = 30*time.Second + r.drawDuration(6*time.Minute)
	r.agentDelay = r.drawDuration(time.Minute)
	r.options.Stop = []string{"tied-*"}
	r.options.Before, r.options.After = r.switchMaintenanceMode(true), r.switchMaintenanceMode(false)
}

// playAttempts ends with a command that nothing disturbs.
func (r *randomNight) playAttempts() rolling.Result {
	if r.random.IntN(3) == 0 {
		if result, isDone := r.runWithinWindow(); isDone {
			return result
		}
	}

	for range 1 + r.random.IntN(3) {
		if result, isDone := r.runBriefly(); isDone {
			return result
		}

		time.Sleep(r.drawDuration(2 * time.Minute))
	}

	if r.random.IntN(3) == 0 {
		return must(r.newConductor().Abort(r.ctx))
	}

	return must(r.newConductor().Run(r.ctx))
}

// runWithinWindow expects each host that is begun to be done in time, since none needs more than Drain.ForS.
func (r *randomNight) runWithinWindow() (_ rolling.Result, isDone bool) {
	conductor := r.newConductor()
	conductor.Until = time.Now().Add(10*time.Minute + r.drawDuration(30*time.Minute))

	result, err := conductor.Run(r.ctx)
	if stop, _ := errors.AsType[*rolling.StopError](
		err,
	); err != nil &&
		(stop == nil || stop.Cause != rolling.WindowClosed) {
		r.t.Errorf("attended_runs: %v", err)
	}

	if late := time.Since(conductor.Until); late > 0 {
		r.t.Errorf("overrun_windows: the run has ended %v late", late)
	}

	return result, err == nil
}

// runBriefly kills or interrupts the command after some minutes.
func (r *randomNight) runBriefly() (_ rolling.Result, isDone bool) {
	ctx, cancel := context.WithTimeout(r.ctx, r.drawDuration(8*time.Minute))
	defer cancel()

	conductor := r.newConductor()
	if r.random.IntN(3) > 0 {
		r.killWith(ctx, conductor)
	}

	result, err := conductor.Run(ctx)
	if err != nil && ctx.Err() == nil {
		r.t.Errorf("attended_runs: %v", err)
	}

	return result, err == nil
}

var errCommandKilled = errors.New("the command was killed")

// killWith cuts a conductor off from its record, the agents and ssh when a context ends, as SIGKILL does.
func (r *randomNight) killWith(life context.Context, conductor *rolling.Conductor) {
	dial := func(ctx context.Context, host string) (net.Conn, error) {
		if life.Err() != nil {
			return nil, errCommandKilled
		}

		return r.dialAgent(ctx, host)
	}

	conductor.Client = api.NewOperatorClient(r.operator.Operator(), dial)
	conductor.Store = mortalStore{r.store, life}
	conductor.RunAsRoot = func(_ context.Context, user, host, script string, out io.Writer) error {
		return r.runAsRoot(life, user, host, script, out)
	}
}

type mortalStore struct {
	rolling.Store

	life context.Context
}

func (s mortalStore) Save(record *rolling.Record) error {
	if s.life.Err() != nil {
		return errCommandKilled
	}

	return s.Store.Save(record)
}

func (r *randomNight) checkGuests(result rolling.Result) {
	mayMeetBackup := time.Now().Before(r.backupEnd.Add(time.Minute))

	time.Sleep(2 * time.Minute)

	for g, at := range r.homes {
		isNamed := strings.Contains(fmt.Sprint(result.Notes), g.name()+" is on ")
		if isNamed && mayMeetBackup {
			r.change(func() { at.node = g.node })
		}

		r.expectRunning(g, at.node, at.isUnderHA)
	}

	isUnnamed := func(g *guest) bool { return !strings.HasPrefix(g.name(), "tied-") }
	if slices.ContainsFunc(r.shutDown, isUnnamed) {
		r.t.Errorf("guests_stopped_without_consent: %s", nameAll(r.shutDown))
	}

	if r.t.Failed() {
		r.t.Log(result.Notes)
	}
}
