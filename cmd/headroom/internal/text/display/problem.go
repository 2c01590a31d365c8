package display

import "headroom/agent/api"

// DescribeProblem returns a problem's summary, and says if it is silenced or no longer found.
func DescribeProblem(p api.HealthProblem) string {
	text := p.Summary()
	if !p.ClearSince.IsZero() {
		text += " (not seen since " + Time(p.ClearSince) + ")"
	}
	if p.Silence != nil {
		text += " (silenced " + DescribeSilence(*p.Silence) + ")"
	}
	return text
}

// DescribeSilence returns a silence's expiry and reason.
func DescribeSilence(s api.Silence) string {
	return "until " + s.Until.Local().Format("2006-01-02 15:04") + ": " + s.Reason
}
