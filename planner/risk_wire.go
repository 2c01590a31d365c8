package planner

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"headroom/internal/names"
	"headroom/internal/units"
	"headroom/planner/risk"
)

// profileWire is the JSON form of a Profile.
type profileWire struct {
	At time.Time `json:"at"`
	// Series are in the order cpu, memory, disk, network.
	Series  [units.Resources]seriesWire `json:"series"`
	Payback time.Duration               `json:"payback_ns,omitempty"`
}

// valuesWire has Series.Ahead and then Series.History. Each value has two bytes, big-endian, and
// 65535 stands for Highest.
type valuesWire struct {
	Highest       float32 `json:"highest,omitempty"`
	Values        []byte  `json:"values,omitempty"`
	BurstVariance float32 `json:"burst_variance,omitempty"`
}

type seriesWire struct {
	valuesWire
	Flows []flowWire `json:"flows,omitzero"`
}

type flowWire struct {
	risk.Route
	Share float32     `json:"share"`
	Of    *valuesWire `json:"of,omitempty"`
}

// maxSentChannels is for how many channels of a resource a profile has the demand. It leaves out the least busy.
const maxSentChannels = 12

// MarshalJSON writes the profile in a compact form.
func (p *Profile) MarshalJSON() ([]byte, error) { return json.Marshal(p.toWire()) }

func (p *Profile) toWire() profileWire {
	out := profileWire{At: p.at, Payback: p.payback}
	for r := range p.demand {
		s := &p.demand[r]
		out.Series[r] = seriesWire{encodeValues(s), encodeFlows(s.Flows)}
	}
	return out
}

func encodeValues(s *risk.Series) (w valuesWire) {
	if len(s.Ahead) == 0 {
		return w
	}
	highest := max(risk.FindHighest(s.Ahead), risk.FindHighest(s.History), leastHighest)
	encoded := make([]byte, 2*(len(s.Ahead)+len(s.History)))
	rest := encoded
	for _, values := range [][]float32{s.Ahead, s.History} {
		for i, v := range values {
			binary.BigEndian.PutUint16(rest[2*i:], roundToShare(v, highest))
		}
		rest = rest[2*len(values):]
	}
	return valuesWire{Highest: highest, Values: encoded, BurstVariance: s.BurstVariance}
}

// leastHighest keeps a series of zeros from being divided by zero.
const leastHighest = 1e-6

func roundToShare(value, highest float32) uint16 {
	if !(value > 0) {
		return 0
	}
	return uint16(value/highest*math.MaxUint16 + 0.5)
}

func expandShare(share uint16, highest float32) float32 {
	return float32(share) / math.MaxUint16 * highest
}

func encodeFlows(flows []risk.Flow) []flowWire {
	if flows == nil {
		return nil
	}
	shares, sums := []flowWire{}, []flowWire{}
	for _, f := range flows {
		if f.Of == nil {
			shares = append(shares, flowWire{Route: f.Route, Share: f.Share})
		} else {
			sums = append(sums, flowWire{Route: f.Route, Share: f.Share, Of: new(encodeValues(f.Of))})
		}
	}
	slices.SortStableFunc(sums, func(a, b flowWire) int { return cmp.Compare(b.Of.Highest, a.Of.Highest) })
	return append(shares, names.First(sums, maxSentChannels)...)
}

// UnmarshalJSON reads what MarshalJSON wrote.
func (p *Profile) UnmarshalJSON(text []byte) error {
	var in profileWire
	if err := json.Unmarshal(text, &in); err != nil {
		return fmt.Errorf("profile: %w", err)
	}
	return p.setFromWire(&in)
}

func (p *Profile) setFromWire(in *profileWire) error {
	*p = Profile{at: in.At, payback: min(risk.MaxPayback, max(0, in.Payback))}
	for r := range units.Resources {
		var isValid bool
		p.demand[r], isValid = in.Series[r].decodeSeries()
		if !isValid || p.demand[r].Flows != nil && !r.IsTraffic() {
			return errors.New("profile: the demand for " + r.String() + " is malformed")
		}
	}
	return nil
}

func (w *seriesWire) decodeSeries() (s risk.Series, isValid bool) {
	s, isValid = w.decodeValues()
	if w.Flows == nil || len(s.Ahead) == 0 {
		return s, isValid
	}
	s.Flows = []risk.Flow{}
	for _, in := range names.First(w.Flows, risk.MaxFlows) {
		flow := risk.Flow{Route: in.Route, Share: min(1, max(0, in.Share))}
		if in.Of != nil {
			of, hasValidValues := in.Of.decodeValues()
			flow.Of, isValid = &of, isValid && hasValidValues
		}
		s.Flows = append(s.Flows, flow)
	}
	return s, isValid
}

func (w *valuesWire) decodeValues() (s risk.Series, isValid bool) {
	n := len(w.Values) / 2
	if n < risk.AheadSteps || n > risk.AheadSteps+risk.HistorySteps || !(w.Highest >= 0 && w.Highest <= maxScenario) {
		return s, n == 0
	}
	values := make([]float32, n)
	for i := range values {
		values[i] = expandShare(binary.BigEndian.Uint16(w.Values[2*i:]), w.Highest)
	}
	s.Ahead, s.History = values[:risk.AheadSteps:risk.AheadSteps], values[risk.AheadSteps:]
	s.BurstVariance = toVariance(w.BurstVariance)
	return s, true
}
