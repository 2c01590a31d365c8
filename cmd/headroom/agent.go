package main

import (
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"headroom/agent"
	"headroom/agent/config"
	"headroom/cmd/headroom/cli"
)

// agentCmd runs the agent.
type agentCmd struct {
	*env
	config string
}

func (c *agentCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "agent",
		Short: "Run the agent",
		Long: `Run the agent until it receives SIGTERM or SIGINT. The systemd unit headroom.service runs
this command. The log goes to standard error.

Before it stops, the agent waits up to two minutes for running migrations.
Then it aborts them, and their VMs keep running on the source host. A switchover that
waits for hung storage delays the stop.

On SIGHUP the agent reads the configuration file again. The log says which changed
settings need a restart. If the file has an error, the old settings remain in effect.`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := config.Load(c.config)
			if err != nil {
				return err
			}
			if err := cfg.Check(); err != nil {
				return err
			}
			hangups := make(chan os.Signal, 1)
			signal.Notify(hangups, syscall.SIGHUP)
			defer signal.Stop(hangups)
			var level slog.LevelVar
			if err := level.UnmarshalText([]byte(cfg.Agent.LogLevel)); err != nil {
				return err
			}
			log := newLogger(c.errOut, &level, cfg.Agent.LogFormat)
			logWarnings(log, &cfg)
			agent.LimitGarbage(cmd.Context())
			a, closeAll, err := agent.Open(cmd.Context(), cfg, readVersion().Version, log)
			if err != nil {
				return err
			}
			s := &service{agent: a, config: c.config, level: &level, log: log, hangups: hangups}
			defer s.start(cmd.Context())()
			return closeAll(a.Run(cmd.Context()))
		},
	}
	cmd.Flags().StringVar(&c.config, "config", config.DefaultPath, "configuration `file`")
	return cmd
}

func logWarnings(log *slog.Logger, cfg *config.Config) {
	for _, w := range cfg.Warnings() {
		log.Warn("check the configuration", "warning", w)
	}
}
