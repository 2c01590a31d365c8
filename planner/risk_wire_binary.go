package planner

import (
	"encoding/binary"
	"errors"
	"math"
	"time"

	"headroom/internal/names"
	"headroom/planner/risk"
)

// The binary form of a Profile has the fields of profileWire in their order. Numbers are unsigned varints, a float
// is its bits, and bytes follow their length. It is for capacity reports, whose JSON is slow to read.

// AppendBinary implements encoding.BinaryAppender. It rounds values as MarshalJSON does.
func (p *Profile) AppendBinary(data []byte) ([]byte, error) {
	w, wire := profileWriter(data), p.toWire()
	w.writeNumber(uint64(wire.At.Unix()))
	w.writeNumber(uint64(wire.At.Nanosecond()))
	for _, s := range wire.Series {
		w.writeValues(&s.valuesWire)
		w.writeFlows(s.Flows)
	}
	w.writeNumber(uint64(wire.Payback))
	return w, nil
}

// UnmarshalBinary reads what AppendBinary wrote. It ignores further data, which a later release may add.
func (p *Profile) UnmarshalBinary(data []byte) error {
	r := profileReader{rest: data}
	wire := profileWire{At: time.Unix(int64(r.readNumber()), int64(r.readNumber())).UTC()}
	for i := range wire.Series {
		wire.Series[i] = seriesWire{r.readValues(), r.readFlows()}
	}
	wire.Payback = time.Duration(r.readNumber())
	if year := wire.At.Year(); r.hasFailed || year < 0 || year > 9999 { // JSON has no other years
		return errors.New("profile: its binary form is malformed")
	}
	return p.setFromWire(&wire)
}

type profileWriter []byte

func (w *profileWriter) writeNumber(n uint64) { *w = binary.AppendUvarint(*w, n) }

func (w *profileWriter) writeFloat(v float32) { w.writeNumber(uint64(math.Float32bits(v))) }

func (w *profileWriter) writeBytes(data []byte) {
	w.writeNumber(uint64(len(data)))
	*w = append(*w, data...)
}

func (w *profileWriter) writeValues(v *valuesWire) {
	w.writeFloat(v.Highest)
	w.writeBytes(v.Values)
	w.writeFloat(v.BurstVariance)
}

// writeFlows begins with 0 for nil, and else with one more than their number.
func (w *profileWriter) writeFlows(flows []flowWire) {
	if flows == nil {
		w.writeNumber(0)
		return
	}
	flows = names.First(flows, risk.MaxFlows)
	w.writeNumber(uint64(1 + len(flows)))
	for _, f := range flows {
		w.writeBytes([]byte(f.Via))
		w.writeBytes([]byte(f.Measure))
		w.writeFloat(f.Share)
		w.writeFlag(f.Of != nil)
		if f.Of != nil {
			w.writeValues(f.Of)
		}
	}
}

// profileReader returns only zero values once it has failed.
type profileReader struct {
	rest      []byte
	hasFailed bool
}

func (r *profileReader) readNumber() uint64 {
	n, size := binary.Uvarint(r.rest)
	if r.hasFailed = r.hasFailed || size <= 0; r.hasFailed {
		return 0
	}
	r.rest = r.rest[size:]
	return n
}

func (r *profileReader) readFloat() float32 {
	v := math.Float32frombits(uint32(r.readNumber()))
	r.hasFailed = r.hasFailed || math.IsNaN(float64(v)) || math.IsInf(float64(v), 0)
	return v
}

func (r *profileReader) readBytes() (data []byte) {
	size := r.readNumber()
	if r.hasFailed = r.hasFailed || size > uint64(len(r.rest)); r.hasFailed {
		return nil
	}
	data, r.rest = r.rest[:size], r.rest[size:]
	return data
}

func (r *profileReader) readValues() valuesWire {
	return valuesWire{Highest: r.readFloat(), Values: r.readBytes(), BurstVariance: r.readFloat()}
}

func (r *profileReader) readFlows() []flowWire {
	count := r.readNumber()
	if r.hasFailed = r.hasFailed || count > 1+risk.MaxFlows; r.hasFailed || count == 0 {
		return nil
	}
	flows := make([]flowWire, count-1)
	for i := range flows {
		route := risk.Route{Via: string(r.readBytes()), Measure: risk.Measure(r.readBytes())}
		flows[i] = flowWire{Route: route, Share: r.readFloat()}
		if r.readFlag() {
			flows[i].Of = new(r.readValues())
		}
	}
	return flows
}
