package suite

import (
	"context"
	"flag"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"headroom/tests/lab"
	"headroom/tests/lab/labtest"
	"headroom/tests/proxmox"
	"headroom/tests/testutil"
	"headroom/tests/testutil/require"
)

var (
	packageFile = flag.String("package", testutil.CheckoutPath("dist/headroom.deb"), "the package to install")

	nodesFlag     = flag.String("nodes", "", "the three nodes of a real cluster, as ssh knows them")
	powerFlag     = flag.String("power", "", "a command that takes 'off NODE' and 'on NODE'")
	storageFlag   = flag.String("storage", "", "a shared storage for the disks of VMs and containers")
	bridgeFlag    = flag.String("bridge", "vmbr0", "the bridge for the guests")
	sshConfigFlag = flag.String("ssh-config", "", "a file in place of ~/.ssh/config")
)

// scenario begins and ends with three nodes that are online, and have no guests.
type scenario struct {
	name  string
	needs stage
	play  func(*cluster)
}

// The quorum is lost before any guest is under HA, whose watchdog would reset the last node.
var scenarios = []scenario{
	{"ForeignGuestStopsTheSuite", bare, refuseForeignGuest},
	{"DryRunInstallsNothing", bare, previewInstallation},
	{"Installation", bare, installAgents},
	{"RepeatedInstallationChangesNothing", readOnly, repeatInstallation},
	{"ReadOnlyTokenOnlyAdvises", readOnly, grantMigrations},

	{"Migration", migrating, migrateVM},
	{"MigrationByHandIsListed", migrating, listExternalMigration},
	{"LockedVM", migrating, unlockVM},
	{"PausedVM", migrating, resumeVM},
	{"ShutOffVM", migrating, migrateShutOffVM},
	{"NewContainer", migrating, migrateNewContainer},
	{"PrintedTagPins", migrating, pinByPrintedTag},
	{"DrainAndReturn", migrating, drainAndReturn},
	{"DrainNamesShutOffVM", migrating, drainBesideShutOffVM},
	{"RunningNodeIsNotPoweredOff", migrating, refuseWrongStatement},
	{"LostQuorum", migrating, loseQuorum},

	{"MigrationUnderHA", migrating, migrateUnderHA},
	{"RuleOfHAKeepsVM", migrating, obeyNodeAffinity},
	{"MaintenanceModeOfHA", migrating, leaveToHA},
	{"PrintedRulesOfHA", migrating, addPrintedHARules},
	{"DryRunUpdatesNothing", migrating, previewUpdate},
	{"UpdateWithReboot", migrating, updateAndReboot},
	{"PowerCut", migrating, cutPower},

	{"RemovalLeavesGuestsRunning", migrating, removeAgents},
	{"InstallationUnderTokenPolicy", bare, installUnderPolicy},
}

func TestMain(m *testing.M) { labtest.Main(m) }

func TestMock(t *testing.T) {
	require.Asked(t, require.Package)
	require.Available(t, require.Lab, lab.Available())

	nodes, err := proxmox.UpNodes(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	labtest.Cleanup(t, nodes.Down)

	playScenarios(t, target{
		addresses:    nodes.Names(),
		sshConfig:    nodes.SSHConfig(),
		storage:      proxmox.SharedStorage,
		bridge:       proxmox.GuestBridge,
		command:      nodes.Command,
		cutPower:     nodes.CutPower,
		restorePower: nodes.RestorePower,
	})
}

func TestRealCluster(t *testing.T) {
	require.Asked(t, require.Proxmox)

	addresses := strings.Fields(*nodesFlag)
	if len(addresses) != 3 || *powerFlag == "" || *storageFlag == "" {
		t.Fatal("name a spare cluster: make test-proxmox NODES='pve1 pve2 pve3' POWER=COMMAND STORAGE=NAME")
	}

	playScenarios(t, target{
		addresses:    addresses,
		sshConfig:    *sshConfigFlag,
		storage:      *storageFlag,
		bridge:       *bridgeFlag,
		command:      newLocalCommand,
		cutPower:     switchPower("off"),
		restorePower: switchPower("on"),
	})
}

func newLocalCommand(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, args[0], args[1:]...)
}

func switchPower(state string) func(ctx context.Context, address string) error {
	return func(ctx context.Context, address string) error {
		output, err := newLocalCommand(ctx, "sh", "-c", *powerFlag+` "$@"`, "power", state, address).CombinedOutput()
		if err != nil {
			return fmt.Errorf("switch %s %s: %w: %s", address, state, err, output)
		}

		return nil
	}
}

func playScenarios(t *testing.T, target target) {
	site := connect(t, target)

	whole := &cluster{site: site, t: t}
	whole.claim()
	t.Cleanup(whole.release)

	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			c := &cluster{site: site, t: t}
			t.Cleanup(c.showLogsAfterFailure)
			t.Cleanup(c.deleteGuests)

			c.reach(s.needs)
			s.play(c)
		})
	}
}
