package trend

import "testing"

func TestOneCopyNeitherInventsNorReplacesHours(t *testing.T) {
	const now Hour = 500_000

	own := Host{Measured: NewSeries(now-10, now, 3)}
	honest := Host{Measured: NewSeries(now-100, now-5, 2)}
	invented := Host{Measured: NewSeries(now-1000, now, 900)}

	got := own.FillGaps(invented.KeepCommon(honest, now), now).Measured
	if got.First != now-100 || got.End() != now || got.Cores[0] != 2 || got.Cores[90] != 3 || got.Allocated[0] != 2 {
		t.Errorf("got %+v", got)
	}
}
