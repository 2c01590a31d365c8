package storage

import "testing"

func TestLevelsOutlastAWrongClock(t *testing.T) {
	const begin, periods, year = 80_000, 40, 365 * periodsPerDay

	for _, jump := range []period{-year, year} {
		var levels series
		for p := range period(periods) {
			levels.addLevel(begin+p, int64(p)*bytesPerKiB)
		}

		levels.addLevel(begin+periods+jump, periods*bytesPerKiB)
		levels.addLevel(begin+periods, periods*bytesPerKiB)

		if len(levels.Ranges) != periods || levels.Last != begin+periods || levels.Ranges[1][0] != 1 {
			t.Errorf("after a jump of %d periods: %+v", jump, levels)
		}
	}
}
