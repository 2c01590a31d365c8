package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"golang.org/x/sys/unix"

	"headroom/agent"
	"headroom/agent/config"
)

// service is what systemd's unit needs of the agent: word that it is ready and works,
// and a new configuration on SIGHUP. Without systemd only the latter is left.
type service struct {
	agent   *agent.Agent
	config  string // path of the configuration file
	level   *slog.LevelVar
	log     *slog.Logger
	hangups <-chan os.Signal
}

// start says that the agent is ready, and goes on in the background. The function that
// it returns ends that.
func (s *service) start(ctx context.Context) (stop func()) {
	s.notify(daemon.SdNotifyReady)
	limit, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		s.log.Warn("watchdog not used", "err", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	stopped := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		s.run(ctx, limit)
		s.notify(daemon.SdNotifyStopping)
		s.extendStop(stopped, s.agent.IsStopExtended)
	})
	return func() {
		cancel()
		close(stopped)
		running.Wait()
	}
}

// extendStop keeps systemd from killing an agent that needs more time than the unit's TimeoutStopSec=.
func (s *service) extendStop(stopped <-chan struct{}, isExtended func() bool) {
	const interval, extension = 5 * time.Second, time.Minute

	for {
		if isExtended() {
			s.notify(fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", extension.Microseconds()))
		}

		select {
		case <-time.After(interval):
		case <-stopped:
			return
		}
	}
}

// run tells systemd that the agent works, as often as the unit's WatchdogSec= asks, and
// answers SIGHUP, until ctx ends.
func (s *service) run(ctx context.Context, limit time.Duration) {
	var ticks <-chan time.Time
	if limit > 0 {
		tick := time.NewTicker(limit / 3)
		defer tick.Stop()
		ticks = tick.C
	}
	for {
		select {
		case <-ticks:
			if s.agent.IsAlive(limit / 2) {
				s.notify(daemon.SdNotifyWatchdog)
			}
		case <-s.hangups:
			s.notify(reloadingState())
			if err := s.reload(); err != nil {
				s.log.Error("configuration not reloaded, the old settings remain in effect", "err", err)
			}
			s.notify(daemon.SdNotifyReady)
		case <-ctx.Done():
			return
		}
	}
}

func (s *service) reload() error {
	cfg, err := config.Load(s.config)
	if err != nil {
		return err
	}
	logWarnings(s.log, &cfg)
	if err := s.agent.Reload(cfg); err != nil {
		return err
	}
	return s.level.UnmarshalText([]byte(cfg.Agent.LogLevel)) // config.Load has checked it
}

func (s *service) notify(state string) {
	if _, err := daemon.SdNotify(false, state); err != nil {
		s.log.Warn("systemd not notified", "state", state, "err", err)
	}
}

// reloadingState returns the message that a reload begins. systemd tells by the time in
// it whether this is the reload that it asked for.
func reloadingState() string {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // cannot fail with this clock
	return fmt.Sprintf("%s\nMONOTONIC_USEC=%d", daemon.SdNotifyReloading, now.Nano()/1000)
}
