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
		done`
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
	if previous != "1.0.1" {
		t.Errorf("the tag v1.0.1 gives %s", previous)
	}
}
