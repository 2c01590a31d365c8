package apt

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"headroom/tests/testutil/require"
)

// newAptMachine has the real apt and dpkg, with a root of their own and a repository in a directory.
// Its packages have no scripts.
func newAptMachine(t *testing.T) *machine {
	require.Time(t)
	require.Program(t, "apt-get")

	m := newMachine(t)
	m.mock("dpkg", fmt.Sprintf(`exec %s --root=%s --log=/dev/null --force-not-root "$@"`,
		require.Program(t, "dpkg"), m.root))
	if err := os.Remove(m.root + "/mocks/apt-get"); err != nil {
		t.Fatal(err)
	}

	m.mustRun("mkdir -p repo etc/apt/apt.conf.d etc/apt/preferences.d var/lib/apt/lists/partial " +
		"var/cache/apt/archives/partial var/lib/dpkg/updates var/lib/dpkg/info var/log/apt")
	m.writeFile("var/lib/dpkg/status", "")
	m.writeFile("etc/apt/sources.list", "deb [trusted=yes] file:"+m.root+"/repo ./\n")
	m.writeFile("apt.conf", fmt.Sprintf(`Dir "%[1]s/"; Dir::State::status "%[1]s/var/lib/dpkg/status";
		Dir::Bin::dpkg "%[1]s/mocks/dpkg"; APT::Sandbox::User "root";`, m.root))
	m.env = append(m.env, "APT_CONFIG="+m.root+"/apt.conf")

	// Nothing may reach the packages of the machine that runs the test.
	paths := m.mustRun("apt-config shell A Dir::State::status/f B Dir::Etc::parts/d C Dir::Bin::dpkg/f")
	if strings.Count(paths, m.root) != 3 {
		t.Fatalf("apt is not confined:\n%s", paths)
	}

	return m
}

// publish adds packages such as "vim=1.0" to the repository. Each has a configuration file with its version.
func (m *machine) publish(packages ...string) {
	for _, p := range packages {
		name, version, _ := strings.Cut(p, "=")
		m.writeFile("build/DEBIAN/control", fmt.Sprintf(
			"Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: test\nDescription: test\n", name, version))
		m.writeFile("build/DEBIAN/conffiles", "/etc/"+name+".conf\n")
		m.writeFile("build/etc/"+name+".conf", version)
		m.mustRun(fmt.Sprintf(`deb=%s_%s.deb
			chmod 644 build/DEBIAN/*; dpkg-deb -Znone -b build repo/$deb; cd repo; rm -r ../build
			{ dpkg-deb -f $deb; echo "Filename: ./$deb"; echo "Size: $(stat -c %%s $deb)"
			  echo "SHA256: $(sha256sum <$deb | cut -c-64)"; echo; } >>Packages`, name, version))
	}

	m.mustRun("rm -f var/lib/apt/lists/*Packages*") // the index may have changed within a second
	m.mustRun(Refresh)
}

func (m *machine) listVersions() string {
	return m.mustRun("dpkg -l | awk '/^[ih]i/ { printf \"%s %s=%s, \", $1, $2, $3 }'")
}

func TestRealUpgradeHoldsIncusAndKeepsConfiguration(t *testing.T) {
	m := newAptMachine(t)
	m.publish("base-files=12.4", "incus=6.0", "incus-ui=1", "tool=1")
	m.mustRun("apt-get -y install base-files incus incus-ui tool; apt-mark hold incus-ui")
	m.writeFile("etc/tool.conf", "edited")

	m.publish("incus=6.1", "incus-ui=2")
	if s, err := Host(m.run).SimulateUpgrade(t.Context()); s.Upgrades != 0 || err != nil {
		t.Errorf("with only a new Incus: %d upgrades, %v", s.Upgrades, err)
	}

	m.publish("base-files=12.4+deb12u1", "tool=2")
	if s, err := Host(m.run).SimulateUpgrade(t.Context()); s.Upgrades != 2 || err != nil {
		t.Errorf("%d upgrades, %v", s.Upgrades, err)
	}

	hold, release := m.inspect().Holds[0].FormatCommands()
	upgrade, awaitEnd := Change{Kind: Upgrade}.FormatCommands()
	for _, command := range []string{hold, upgrade, awaitEnd, release} {
		m.mustRun(command)
	}

	const want = "ii base-files=12.4+deb12u1, ii incus=6.0, hi incus-ui=1, ii tool=2, "
	if got, settings := m.listVersions(), m.mustRun("cat etc/tool.conf"); got != want || settings != "edited" {
		t.Errorf("the packages are %s and the settings %q", got, settings)
	}

	m.publish("base-files=13.8")
	if _, err := Host(m.run).SimulateUpgrade(t.Context()); !errors.Is(err, ErrRefused) {
		t.Errorf("the next release: %v", err)
	}
}

func TestRealUpgradeOutlivesItsConnectionAndReportsFailures(t *testing.T) {
	m := newAptMachine(t)
	m.publish("tool=1")
	m.mustRun("apt-get -y install tool")
	m.publish("tool=2")

	upgrade, _ := Change{Kind: Upgrade}.FormatCommands()
	m.mustRun(upgrade + " | true") // nobody reads its output
	if got := m.listVersions(); got != "ii tool=2, " {
		t.Errorf("the packages are %s", got)
	}

	m.publish("tool=3")
	m.writeFile("repo/tool_3.deb", "damaged")
	if m.run(t.Context(), upgrade, io.Discard) == nil {
		t.Error("the upgrade to a damaged package has succeeded")
	}

	m.writeFile("etc/apt/sources.list", "deb [trusted=yes] file:"+filepath.Join(m.root, "missing")+" ./\n")
	if m.run(t.Context(), Refresh, io.Discard) == nil {
		t.Error("a missing repository has passed")
	}
}
