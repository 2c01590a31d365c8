package hygiene

import (
	"os/exec"
	"strings"
	"testing"

	"headroom/tests/checkout"
	"headroom/tests/require"
)

func TestPackageVersionRisesWithEachCommit(t *testing.T) {
	require.Program(t, "git")
	require.Program(t, "dpkg")
	const script = `git init -q
		git config user.name test
		git config user.email test@example.org
		for tag in "" "" "" "" "" "" "" "" "" "" v1.0.0-rc1 "" v1.0.0 "" v1.0.1; do
			git commit -q --allow-empty --no-gpg-sign -m commit
			[ -z "$tag" ] || git tag "$tag"
			"$0"
		done
		git commit -q --allow-empty --no-gpg-sign -m commit
		git tag --no-sign -m candidate v1.1.0-rc1
		"$0"
		git tag v1.1.0
		"$0"`
	command := exec.CommandContext(t.Context(), "sh", "-ec", script, checkout.Path(".ci/version"))
	command.Dir = t.TempDir()
	out, err := command.Output()
	if err != nil {
		t.Fatal(err)
	}
	previous := "0.0.0~20261231090000.120bf4de0000" // the scheme of earlier releases
	for version := range strings.FieldsSeq(string(out)) {
		if exec.CommandContext(t.Context(), "dpkg", "--compare-versions", previous, "lt", version).Run() != nil {
			t.Errorf("%s follows %s", version, previous)
		}
		previous = version
	}
	if previous != "1.1.0" {
		t.Errorf("the tag v1.1.0 gives %s", previous)
	}
}

func TestPackageVersionOfASourceArchiveMustBeGiven(t *testing.T) {
	for _, c := range []struct {
		given, want string
		isValid     bool
	}{
		{"", "make deb PACKAGE_VERSION=", false},
		{"latest", "want a version", false},
		{"v1.2.3-rc1", "1.2.3~rc1\n", true},
	} {
		command := exec.CommandContext(t.Context(), checkout.Path(".ci/version"))
		command.Dir = t.TempDir()
		command.Env = append(command.Environ(), "PACKAGE_VERSION="+c.given)
		out, err := command.CombinedOutput()
		if (err == nil) != c.isValid || !strings.Contains(string(out), c.want) {
			t.Errorf("%q gives %q and %v, want %q", c.given, out, err, c.want)
		}
	}
}
