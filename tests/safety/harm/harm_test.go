package harm

import (
	"slices"
	"strconv"
	"testing"

	"headroom/tests/lab/labtest"
)

func TestMain(m *testing.M) { labtest.Main(m) }

const bandwidthSetting = "migration.bandwidth_bytes_per_s"

var unlimitedLink = map[string]string{bandwidthSetting: ""}

// TestSituations first plays the situations that concern only their own VM, some at a time, and then the others.
func TestSituations(t *testing.T) {
	const atOnce = 4

	s := startSite(t, unlimitedLink)
	all := slices.Concat(migrations, obstacles, networks, definitions)

	lanes := labtest.NewLanes(t, atOnce)

	for _, one := range all {
		if !one.alone {
			lanes.Run(one.name, func(t *testing.T) { s.play(t, one) })
		}
	}

	lanes.Wait()

	playInTurn(t, s, slices.DeleteFunc(all, func(one situation) bool { return !one.alone }))
}

// TestBreakdowns keeps the slow link of the site, on which a copy takes some seconds.
func TestBreakdowns(t *testing.T) {
	playInTurn(t, startSite(t, nil), breakdowns)
}

func TestLargeVMs(t *testing.T) {
	s := startSite(t, map[string]string{bandwidthSetting: strconv.Itoa(linkMiBs << 20)})
	playInTurn(t, s, largeVMs)
}

// playInTurn plays one situation after the other, and then searches all that the agents have said for the password.
func playInTurn(t *testing.T, s *site, list []situation) {
	for _, one := range list {
		t.Run(one.name, func(t *testing.T) { s.play(t, one) })
	}

	s.checkSecrets(t)
}
