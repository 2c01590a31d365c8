package simulate

import (
	"cmp"
	"slices"

	"headroom/predict"
)

// queueSeconds is how long work waits to be served before its users give up.
const queueSeconds = 5

// meter is what an agent can measure of a VM's CPU demand. It sees what the VM uses and whether it
// waits, and has to estimate the rest.
type meter struct {
	estimator predict.DemandEstimator
	queued    float64 // core-seconds of work that wait
	// estimate is the demand as the agent takes it, in cores. It is the true one unless heldBack.
	estimate float64
	heldBack bool
}

// readMeters measures the VMs of a host. They share its cores as under Linux: each gets the same,
// unless it needs less. A VM with work in its queue keeps all its virtual CPUs busy.
func (st *simulation) readMeters(h *hostState, meters []meter) {
	coreMIPS, step := st.setup.CoreMIPS, st.setup.Step
	wanted := func(v int) float64 { return h.maxMIPSFor(&st.vms[v])/coreMIPS + meters[v].queued/step }
	vms := slices.DeleteFunc(slices.Clone(h.vms), h.isReceiving)
	slices.SortFunc(vms, func(a, b int) int { return cmp.Or(cmp.Compare(wanted(a), wanted(b)), cmp.Compare(a, b)) })
	free := h.capacity / coreMIPS
	for i, v := range vms {
		g, m := &st.vms[v], &meters[v]
		demand, busy := g.requested/coreMIPS, float64(g.VCPUs)*h.MIPS/coreMIPS
		used := min(wanted(v), busy, free/float64(len(vms)-i))
		lacks := wanted(v) - used
		most := used
		if lacks > 0 {
			most = busy
		}
		free, m.heldBack = free-used, lacks > 0 || m.queued > 0
		m.queued, m.estimate = min(lacks*step, queueSeconds*demand), m.estimator.Estimate(used, most)
	}
}
