package capacity

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/klauspost/compress/gzip"

	"headroom/agent/cluster"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/packing"
)

// errUnchanged stands for the empty answer of a host whose revision is the known one.
var errUnchanged = errors.New("its answer is empty")

// reportRequest asks for a page of a capacity report.
type reportRequest struct {
	packing.Query
	AcceptsDegraded bool `json:"accepts_degraded,omitempty"`
	// ForSurvey asks for the host's revision, and accepts a degraded report that says so.
	ForSurvey bool `json:"for_survey,omitempty"`
	// OnlyHolds lets the host leave out the VMs for which nothing is reserved, and their demand.
	OnlyHolds bool `json:"only_holds,omitempty"`
	// Known is the revision of the report that the sender has.
	Known packing.Revision `json:"known,omitempty"`

	acceptsOwnDegraded bool
}

// pagedReport is the report whose first page a host has just got. Building one costs more than encoding a page.
type pagedReport struct {
	*packing.HostReport
	reader reportReader
}

// reportReader tells the reports apart that are read at the same time.
type reportReader struct {
	host                                                 planner.HostID
	acceptsDegraded, forSurvey, wantsPlanning, onlyHolds bool
}

func (s *Surveyor) answerReport(_ context.Context, from mesh.HostID, body []byte) ([]byte, error) {
	var request reportRequest
	if err := json.Unmarshal(body, &request); err != nil {
		return nil, fmt.Errorf("decode the request: %w", err)
	}

	return s.encodePage(planner.HostID(from), request)
}

func (s *Surveyor) encodePage(from planner.HostID, request reportRequest) ([]byte, error) {
	reader := reportReader{from, request.AcceptsDegraded, request.ForSurvey, request.Planning, request.OnlyHolds}
	isFirstPage := request.After == "" && !request.PlanningHost

	if paged := s.paged.Load(); !isFirstPage && paged != nil && paged.reader == reader {
		return paged.EncodePage(request.Query)
	}

	var revision packing.Revision
	if request.ForSurvey {
		revision = s.ReadRevision() // first, so that no change escapes the next survey
	}

	if isFirstPage && revision != 0 && revision == request.Known {
		return nil, nil
	}

	report, err := s.buildOwnReport(request)
	if err != nil {
		return nil, err
	}

	report.Revision = revision

	paged := &pagedReport{report, reader}
	s.paged.Store(paged)
	time.AfterFunc(gatherTime, func() { s.paged.CompareAndSwap(paged, nil) })

	return report.EncodePage(request.Query)
}

func (s *Surveyor) buildOwnReport(request reportRequest) (*packing.HostReport, error) {
	if request.OnlyHolds && len(s.opts.View.Host().Missing) == 0 {
		return s.buildHoldsReport(), nil
	}

	if !request.AcceptsDegraded && !request.ForSurvey && !request.acceptsOwnDegraded {
		return s.opts.Own.BuildReport()
	}

	report, err := s.opts.Own.BuildDegradedReport()
	if err == nil && request.Planning {
		view, now := s.opts.View, time.Now()
		host := packing.WithReservations(view.Host(), s.listHolds(), now)
		report.Planning = packing.NewPlanning(now, host, s.opts.Cluster.List(), view.State(), view.Policy())
	}

	return report, err
}

func (s *Surveyor) buildHoldsReport() *packing.HostReport {
	host, now := s.opts.View.Host(), time.Now()

	holds := slices.DeleteFunc(slices.Clone(s.listHolds()), func(r packing.Reservation) bool {
		return r.IsOver(&host, now)
	})
	host.VMs = slices.DeleteFunc(slices.Clone(host.VMs), func(vm planner.VM) bool {
		return !slices.ContainsFunc(holds, func(r packing.Reservation) bool { return r.Need.VM == vm.ID })
	})

	return packing.NewHostReport(host, holds, s.opts.View.Policy(), now)
}

// readReport asks a host for all pages of its report.
func (s *Surveyor) readReport(
	ctx context.Context, h cluster.Host, request reportRequest, budget *cluster.Budget,
) (*packing.HostReport, error) {
	report, err := packing.ReadHostReport(request.Query, func(q packing.Query) ([]byte, error) {
		request.Query = q

		page, err := s.askForPage(ctx, h, request, budget)
		if err == nil && len(page) == 0 && request.Known != 0 {
			return nil, errUnchanged
		}

		return page, err
	})
	if err != nil {
		return nil, err
	}

	report.ID, report.Name, report.Zone = h.ID, h.Name, h.Zone

	return report, nil
}

func (s *Surveyor) askForPage(
	ctx context.Context,
	h cluster.Host,
	request reportRequest,
	budget *cluster.Budget,
) ([]byte, error) {
	if h.IsSelf {
		return s.encodePage(h.ID, request)
	}

	if request.Planning {
		return cluster.CallWithin(ctx, budget, s.compressPages(), h.ID, methodPlanning, request)
	}

	return cluster.CallWithin(ctx, budget, s.opts.Mesh, h.ID, methodReport, request)
}

func (s *Surveyor) compressPages() cluster.Transport {
	return cluster.Compressed{Transport: s.opts.Mesh, Level: gzip.BestSpeed}
}
