package series

import (
	"encoding/json"
	"errors"
	"time"
)

var errBadHistory = errors.New("the JSON differs from the output of `headroom history VM --json`: export it again")

// isHistory recognises the output of `headroom history VM --json`.
func (o object) isHistory() bool {
	return o["is_host"] != nil && o["step_s"] != nil && o["series"] != nil
}

// unwrapHistory makes a row of each step that has a mean, with the column names of `headroom history --csv`.
func unwrapHistory(o object, use func(record) error) error {
	var from time.Time
	var stepSeconds uint32
	var series []struct {
		Metric string        `json:"metric"`
		Mean   []json.Number `json:"mean"`
	}
	err := errors.Join(json.Unmarshal(o["from"], &from), json.Unmarshal(o["step_s"], &stepSeconds), json.Unmarshal(o["series"], &series))
	if err != nil || stepSeconds == 0 {
		return errBadHistory
	}
	if len(series) == 0 {
		return errors.New("the exported history is empty")
	}
	name := readCell(o["name"])
	for i := range series[0].Mean {
		r := record{}
		for _, s := range series {
			if len(s.Mean) != len(series[0].Mean) {
				return errBadHistory
			}
			if s.Mean[i] != "" {
				r[s.Metric] = s.Mean[i].String()
			}
		}
		if len(r) == 0 {
			continue
		}
		r["name"], r["time"] = name, time.Unix(from.Unix()+int64(i)*int64(stepSeconds), 0).UTC().Format(time.RFC3339)
		if err := use(r); err != nil {
			return err
		}
	}
	return nil
}
