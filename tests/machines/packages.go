package machines

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// downloadScript downloads packages to the current directory, with the dependencies that the dpkg status file
// there lacks. Its arguments are apt's sources and the packages.
const downloadScript = `sources=$1; shift
mkdir -p lists/partial partial
apt=(apt-get -qq -o Dir::Etc::sourcelist="$sources" -o Dir::Etc::sourceparts=- -o Dir::State::lists="$PWD/lists"
  -o Dir::State::status="$PWD/status" -o Dir::State::extended_states="$PWD/states" -o Dir::Cache="$PWD"
  -o Dir::Cache::archives="$PWD" -o APT::Sandbox::User=root)
"${apt[@]}" update
"${apt[@]}" install --download-only --no-install-recommends "$@"
tar -cf packages.tar *.deb`

// installScript neither reloads systemd nor lets a later installation rebuild the initramfs. Both take minutes.
const installScript = `set -e; cd $(mktemp -d)
echo update_initramfs=no >>/etc/initramfs-tools/update-initramfs.conf
tar -xf /root/packages.tar
SYSTEMD_OFFLINE=1 dpkg --no-triggers -i *.deb`

// AddPackages installs Debian packages that the image lacks, without starting their services. All machines must have the same release.
// They cannot reach a mirror, so this machine downloads for them.
func (g *Group) AddPackages(ctx context.Context, packages ...string) error {
	dir, err := os.MkdirTemp("", "headroom-packages")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	first := g.Machine(1)
	status, err := first.Run(ctx, "cat /var/lib/dpkg/status")
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "status"), []byte(status), 0o600); err != nil {
		return err
	}
	sources := filepath.Join(Dir, string(first.Release)+".sources")
	download := exec.CommandContext(ctx, "bash", append([]string{"-ec", downloadScript, "download", sources}, packages...)...)
	download.Dir = dir
	if out, err := download.CombinedOutput(); err != nil {
		return fmt.Errorf("download %v: %w: %s", packages, err, lastLines(string(out), 12))
	}
	return g.forEach(ctx, func(ctx context.Context, m *Machine) error {
		if err := m.CopyTo(ctx, filepath.Join(dir, "packages.tar"), "/root/packages.tar"); err != nil {
			return err
		}
		return m.RunQuietly(ctx, installScript)
	})
}
