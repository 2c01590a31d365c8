package main

import (
	"github.com/spf13/pflag"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/rolling"
	"headroom/internal/finding"
)

// addDrainFlags adds the flags that drain and maintain share.
func addDrainFlags(flags *pflag.FlagSet, r *api.DrainRequest) {
	flags.BoolVar(&r.WithDisks, "with-disks", false, "also migrate VMs with local disks, and copy the disks")
	addDeleteSourceFlag(flags, &r.DeleteSource)
	flags.BoolVar(&r.Offline, "offline", false, "also move the guests that are shut off")
	flags.BoolVar(&r.RestartContainers, "restart-containers", false, "also move running containers, each with a restart")
	flags.BoolVar(&r.AllowThrottling, "allow-throttling", false, "slow down busy VMs until their migrations converge")
	cli.AddMilliseconds(flags, &r.MaxDowntimeMS, "max-downtime", "maximum downtime of a busy VM")
	addOvercommitFlag(flags, &r.Overcommit)
	flags.BoolVar(&r.Force, "force", false, "fill other hosts to their limit, and suspend anti-affinity until the VMs return")
}

func addOvercommitFlag(flags *pflag.FlagSet, isSet *bool) {
	flags.BoolVar(isSet, "overcommit", false, "allow a destination on which a guest's memory only fits at measured use")
}

// addOverrideFlags adds the exceptions from the verdict before a reboot.
func addOverrideFlags(flags *pflag.FlagSet, o *rolling.Overrides) {
	flags.Var((*acceptedValue)(&o.Accepted), "accept", "accept the one obstacle to a reboot with this `ID`, such as ceph-pool:scratch; may be repeated")
	flags.BoolVar(&o.IgnoresQuorum, "ignore-quorum", false, "accept all obstacles of the quorum that exist at the start; prefer --accept")
	flags.BoolVar(&o.IgnoresStorage, "ignore-storage", false, "accept all obstacles of storage that exist at the start; prefer --accept")
}

// acceptedValue is the pflag.Value of --accept.
type acceptedValue []finding.ID

func (v *acceptedValue) Set(text string) error {
	id, err := finding.ParseRebootID(text)
	if err == nil {
		*v = append(*v, id)
	}
	return err
}

func (*acceptedValue) String() string { return "" }

func (*acceptedValue) Type() string { return "stringArray" }
