package main

import (
	"github.com/spf13/pflag"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/cli"
)

// addDrainFlags adds the flags that drain and maintain share.
func addDrainFlags(flags *pflag.FlagSet, r *api.DrainRequest) {
	flags.BoolVar(&r.WithDisks, "with-disks", false, "also migrate VMs with local disks, and copy the disks")
	addDeleteSourceFlag(flags, &r.DeleteSource)
	flags.BoolVar(&r.Offline, "offline", false, "also move the guests that are shut off")
	flags.BoolVar(&r.RestartContainers, "restart-containers", false, "also move running containers, each with a restart")
	flags.BoolVar(&r.AllowThrottling, "allow-throttling", false, "slow down busy VMs until their migrations converge; risky with local disks")
	cli.AddMilliseconds(flags, &r.MaxDowntimeMS, "max-downtime", "maximum downtime of a busy VM")
	flags.BoolVar(&r.Force, "force", false, "fill other hosts to their limit, and suspend anti-affinity until the VMs return")
}
