package simulate

// Result is what one run came to. The definitions of the percentages are those of
// Beloglazov and Buyya: SLATAH is the share of active host time in which a host could not
// serve all requests, PDM is the share of the requested work that was lost by migrations,
// and SLAV is their product.
type Result struct {
	Setup  string `json:"setup"`
	Policy string `json:"policy"`
	Seed   uint64 `json:"seed"`
	Hosts  int    `json:"hosts"`
	VMs    int    `json:"vms"`
	Steps  int    `json:"steps"`

	EnergyKWh   float64 `json:"energy_kwh"`
	Migrations  int     `json:"migrations"`
	MigratedGiB float64 `json:"migrated_gib"`
	BlackoutS   float64 `json:"blackout_s"`
	// Contention is the demand that hosts could not serve. NonCPUContention is the part
	// of it for disk and network.
	Contention       float64 `json:"contention_core_seconds"`
	NonCPUContention float64 `json:"non_cpu_contention_core_seconds"`
	// MoveLoss is the work that VMs lost by being moved: a tenth while they were copied, and all of
	// it in the blackout. It is not part of Contention.
	MoveLoss      float64 `json:"move_loss_core_seconds"`
	SLATAHPercent float64 `json:"slatah_percent"`
	PDMPercent    float64 `json:"pdm_percent"`
	SLAVPercent   float64 `json:"slav_percent"`
	// UnhelpfulMoves avoided no contention in the following day, if all other VMs had
	// stayed. HarmfulMoves are those of them that caused some.
	UnhelpfulMoves int `json:"unhelpful_moves"`
	HarmfulMoves   int `json:"harmful_moves"`
	// PingPongs counts returns to the last host within two hours.
	PingPongs        int `json:"ping_pongs"`
	FailedMigrations int `json:"failed_migrations"`
	// RefusedMoves counts moves that a policy asked for and that could not begin.
	RefusedMoves int `json:"refused_moves"`
	// Demand is the total demand, to compare Contention with.
	Demand            float64 `json:"demand_core_seconds"`
	VMsAtEnd          int     `json:"vms_at_end"`
	OverallSLAPercent float64 `json:"overall_sla_percent"`
}

func (st *simulation) buildResult(o Options) Result {
	t := &st.counts
	r := Result{
		Setup: st.setup.Name, Policy: o.Policy, Seed: o.Seed, Hosts: len(st.hosts), VMs: len(st.vms), Steps: st.setup.Steps,
		EnergyKWh: t.energy / 3.6e6, Migrations: t.migrations, MigratedGiB: t.bytes / 1024, BlackoutS: t.blackout,
		UnhelpfulMoves: t.unhelpful, HarmfulMoves: t.harmful, PingPongs: t.pingPongs, FailedMigrations: t.failed, RefusedMoves: t.refused,
	}
	var active, violated, contention, nonCPU, requested, allocated, degraded float64
	for i := range st.hosts {
		l := &st.hosts[i].ledger
		active += l.active
		violated += l.violated
		contention += l.contention
		nonCPU += l.nonCPU
	}
	for i := range st.vms {
		l := &st.vms[i].ledger
		requested += l.requested
		allocated += l.allocated
		degraded += l.degraded
		if !st.vms[i].deleted {
			r.VMsAtEnd++
		}
	}
	r.Contention = contention / st.setup.CoreMIPS
	r.NonCPUContention = nonCPU / st.setup.CoreMIPS
	r.MoveLoss = t.moveLoss / st.setup.CoreMIPS
	r.Demand = requested / st.setup.CoreMIPS
	if active > 0 && requested > 0 {
		r.SLATAHPercent = 100 * violated / active
		r.PDMPercent = 100 * degraded / requested
		r.SLAVPercent = r.SLATAHPercent * r.PDMPercent / 100
		r.OverallSLAPercent = 100 * (requested - allocated) / requested
	}
	return r
}
