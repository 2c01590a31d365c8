package display

import (
	"regexp"
	"strconv"
	"strings"
	"time"

	"headroom/agent/api"
)

var (
	// convertedText matches what a spreadsheet may read as a formula, number, truth value or date.
	convertedText = regexp.MustCompile(`(?i)^\PL|^(true|false)$|^(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*[-./ ]?\d+$`)
	// innerFormula matches a formula after a character at which some spreadsheets begin a new cell.
	innerFormula = regexp.MustCompile(`([;\t\n])([ "]*[-+=@])`)
)

// formatCSVText puts an apostrophe before a name that would not stay text.
func formatCSVText(name string) string {
	name = innerFormula.ReplaceAllString(Printable(name), "$1'$2")
	if convertedText.MatchString(name) {
		return "'" + name
	}
	return name
}

func formatCSVNumber(v *float64) string {
	if v == nil {
		return ""
	}
	return strconv.FormatFloat(*v, 'f', -1, 32)
}

// ListTimelineRecords returns a timeline as the records of a CSV file.
func ListTimelineRecords(t *api.Timeline) [][]string {
	head := []string{"time", "name", "host", "origin"}
	for _, s := range t.Series {
		head = append(head, formatCSVText(string(s.Metric)), formatCSVText("peak_"+string(s.Metric)))
	}
	records := [][]string{head}
	for i, step := range ListSteps(t) {
		record := []string{step.From.Local().Format(time.RFC3339), formatCSVText(t.Name), formatCSVText(step.Host), formatCSVText(string(step.Origin))}
		for _, s := range t.Series {
			record = append(record, formatCSVNumber(api.KnownOrNil(s.Mean.At(i))), formatCSVNumber(api.KnownOrNil(s.Peak.At(i))))
		}
		records = append(records, record)
	}
	return records
}

// ListConsumerRecords returns the consumers as the records of a CSV file.
func ListConsumerRecords(list []api.Consumer) [][]string {
	records := [][]string{{"name", "hosts", "vcpus", "cpu_cores", "peak_cpu_cores", "wait_share", "wait_core_seconds",
		"memory_mib", "disk_bytes_per_s", "network_bytes_per_s",
		"lost_share", "lost_cpu_share", "lost_memory_share", "lost_disk_share", "lost_network_share"}}
	for _, c := range list {
		record := []string{formatCSVText(c.Name), formatCSVText(strings.Join(c.Hosts, " ")), strconv.Itoa(c.VCPUs)}
		waited := &c.WaitCS
		if c.WaitShare == nil {
			waited = nil
		}
		values := []*float64{&c.Cores, &c.PeakCores, c.WaitShare, waited, c.MemoryMiB, c.DiskBps, c.NetworkBps}
		for _, v := range append(values, listLossShares(c.Loss)...) {
			record = append(record, formatCSVNumber(v))
		}
		records = append(records, record)
	}
	return records
}

// listLossShares returns the total and the four parts of a loss, which may be nil.
func listLossShares(l *api.LostTime) []*float64 {
	if l == nil {
		return []*float64{nil, nil, nil, nil, nil}
	}
	return []*float64{&l.Total, l.CPU, l.Memory, l.Disk, l.Network}
}
