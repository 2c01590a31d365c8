package capacity

import (
	"sync/atomic"
	"time"

	"headroom/agent/cluster"
	"headroom/agent/work"
	"headroom/planner/packing"
)

// CompareTime is how long one request may spend asking the hosts whether they take VMs.
const CompareTime = 40 * time.Second

const (
	methodReport   = "sheet"          // reportRequest -> a page of a packing.HostReport
	methodPlanning = "sheet-planning" // the same with Query.Planning, and compressed
	methodCompare  = "compare"        // []compareRequest -> []compareAnswer
	methodStorage  = "storage"        // nothing -> []api.StoragePool

	maxSurveys = 4 // at a time
	maxNotes   = 8
)

// Reporter builds the capacity report of this host.
type Reporter interface {
	// BuildReport fails while the host lacks data.
	BuildReport() (*packing.HostReport, error)
	// BuildDegradedReport then has the last known VMs, and no capacity.
	BuildDegradedReport() (*packing.HostReport, error)
}

// Surveyor is safe for concurrent use.
type Surveyor struct {
	opts   Options
	asking work.Semaphore
	// listHolds is that of the host's Reservations.
	listHolds func() []packing.Reservation

	survey atomic.Pointer[Survey] // nil: nobody has asked in this step
	paged  atomic.Pointer[pagedReport]
}

func newSurveyor(o Options) *Surveyor {
	return &Surveyor{opts: o, asking: make(work.Semaphore, maxSurveys)}
}

// Serve begins to answer other hosts.
func (s *Surveyor) Serve() {
	if s.opts.Mesh != nil {
		s.opts.Mesh.Handle(methodReport, s.answerReport)
		s.compressPages().Handle(methodPlanning, s.answerReport)
	}
	cluster.Handle(s.opts.Mesh, methodCompare, s.answerCompare)
	cluster.Handle(s.opts.Mesh, methodStorage, s.answerStorage)
}

// describeSelf returns this host's report, or an error while it lacks data.
func (s *Surveyor) describeSelf() (*packing.HostReport, error) { return s.opts.Own.BuildReport() }

// IsOwn reports whether a capacity report is that of this host.
func (s *Surveyor) IsOwn(report *packing.HostReport) bool { return report.ID == s.opts.ID }
