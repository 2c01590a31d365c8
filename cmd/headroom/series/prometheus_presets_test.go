package series

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
)

// newWorker returns the series of a VM named worker in some hours. labels are pairs such as "id=qemu/101".
func newWorker(labels string, cores float64, fromHour, toHour int) *model.SampleStream {
	s := &model.SampleStream{Metric: model.Metric{"name": "worker"}}

	for pair := range strings.FieldsSeq(labels) {
		label, value, _ := strings.Cut(pair, "=")
		s.Metric[model.LabelName(label)] = model.LabelValue(value)
	}

	for at := time.Duration(fromHour) * time.Hour; at < time.Duration(toHour)*time.Hour; at += Step {
		s.Values = append(s.Values, model.SamplePair{Timestamp: model.Time(0).Add(at), Value: model.SampleValue(cores)})
	}

	return s
}

func TestPresetsKeepNamesakesApart(t *testing.T) {
	for name, c := range map[string]struct {
		preset        string
		first, second *model.SampleStream
		wantVMs       int
		wantNote      string
	}{
		"two vmids with equal use": {
			"proxmox", newWorker("id=qemu/101", 4, 0, 48), newWorker("id=qemu/102", 4, 0, 48),
			0, "several VMs have that name: id qemu/101, qemu/102",
		},
		"a recreated VM": {"proxmox", newWorker("id=qemu/101", 4, 0, 25), newWorker("id=qemu/102", 2, 24, 48), 1, ""},
		"its template":   {"proxmox", newWorker("id=qemu/101", 4, 0, 48), newWorker("id=qemu/900", 0, 0, 48), 1, ""},
		"a migration": {
			"proxmox", newWorker("id=qemu/101 node=a", 4, 0, 25), newWorker("id=qemu/101 node=b", 4, 24, 48), 1, "",
		},
		"two hosts with equal use": {
			"libvirt", newWorker("instance=a", 4, 0, 48), newWorker("instance=b", 3.8, 0, 48),
			1, "counts as one VM",
		},
		"two hosts with different use": {
			"libvirt", newWorker("instance=a", 4, 0, 48), newWorker("instance=b", 1, 0, 48),
			0, "several VMs have that name: instance a, b",
		},
	} {
		notes := ""
		addNote := func(note string) { notes += note }

		merged := presets[c.preset].mergeByName(model.Matrix{c.first, c.second}, Prometheus{}, addNote)
		if len(merged) != c.wantVMs || !strings.Contains(notes, c.wantNote) || c.wantNote == "" && notes != "" {
			t.Errorf("%s: %d VMs, with the notes %q", name, len(merged), notes)
		}
	}
}
