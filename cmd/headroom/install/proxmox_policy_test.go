package install

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

func TestTokenFollowsThePolicyOfTheDatacenter(t *testing.T) {
	const (
		pveum = `case "$*" in "user token add "*) echo '{"value":"` + mockSecret + `"}' ;; *) echo [] ;; esac`
		grant = "acl modify / --tokens headroom@pve!agent-pve1 --roles HeadroomToken"
	)

	for policy, want := range map[string]string{
		"":                               "--privsep 0 --comment",
		"require-privilege-separation=0": "--privsep 0 --comment",
		"require-expiry=1":               "--privsep 0 --expire 31537000 ",
		"max-lifetime=86400,require-privilege-separation=1": "--privsep 1 --expire 87400 ",
	} {
		readCalls := mockPrograms(t, map[string]string{"pveum": pveum, "uname": "echo pve1", "date": "echo 1000"})
		dir := t.TempDir()

		options := filepath.Join(dir, "datacenter.cfg")
		if err := os.WriteFile(options, []byte("keyboard: de\ntoken-policy: "+policy+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}

		script := withArguments(
			pveumScript+tokenScript,
			filepath.Join(dir, "token"),
			strconv.Itoa(os.Getgid()),
			options,
		)
		_, err := connectMock(t).runScript(t.Context(), script, nil)

		calls := readCalls()
		isSeparated := strings.Contains(want, "--privsep 1")

		if err != nil || !strings.Contains(calls, want) || strings.Contains(calls, grant) != isSeparated {
			t.Errorf("%s: %v\n%s", policy, err, calls)
		}
	}
}
