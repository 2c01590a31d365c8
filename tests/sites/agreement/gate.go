package agreement

import (
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/internal/finding"
)

// drainRequest and the requests to migrate give the consent that `doctor` assumes for a container.
var drainRequest = api.DrainRequest{RestartContainers: true}

// answer is what one command says to a question of yes or no.
type answer struct {
	source string
	isYes  bool
	reason string
}

func (a answer) String() string {
	if a.isYes {
		return a.source + " says yes"
	}
	return fmt.Sprintf("%s says no (%s)", a.source, a.reason)
}

// compare records a disagreement if two commands answer a question differently.
func (j *judge) compare(question string, a, b answer) {
	if !a.isYes && !b.isYes {
		j.Refusals++
	}
	j.expect(GateDisagreement, a.isYes == b.isYes, "%s? %v, but %v", question, a, b)
}

// checkGate first compares the previews, and then lets the actions judge them. It acts on the host of the first fault, or else on the first.
func (j *judge) checkGate() {
	hosts := j.site.listConnectedHosts()
	for _, host := range hosts {
		j.comparePreviews(host)
	}
	j.comparePlan(hosts[0])
	j.comparePlacement(hosts[0])
	j.compareFailover(hosts)

	target := hosts[0]
	if !j.site.IsHealthy() && slices.Contains(hosts, j.site.Faults[0].Host) {
		target = j.site.Faults[0].Host
	}
	j.compareDrain(target)

	for _, guest := range j.site.Guests {
		if slices.Contains(hosts, j.cluster.Locate(guest.Name)) {
			j.compareMigration(guest.Name)
		}
	}
}

// diagnosis is the answer of `doctor VM`.
type diagnosis struct {
	api.Destinations
	err error
}

func (j *judge) askDoctor(guest string) (d diagnosis) {
	d.Destinations, d.err = j.cluster.Connect(j.cluster.Locate(guest)).Destinations(j.ctx, guest)
	return d
}

// askDoctorWithCordons closes the cordoned hosts. `doctor` answers for `migrate`, the only command that may send a guest there.
func (j *judge) askDoctorWithCordons(guest string) diagnosis {
	d := j.askDoctor(guest)
	for i, host := range d.Hosts {
		if slices.Contains(j.site.Choices, Choice{Cordon, host.Host}) {
			d.Hosts[i].Accepts = false
		}
	}
	return d
}

// judgeMove says whether the guest may migrate to a host, or to any if that is empty.
func (d *diagnosis) judgeMove(to string) answer {
	if d.err != nil {
		return answer{"doctor", false, d.err.Error()}
	}
	if len(d.Obstacles) > 0 {
		return answer{"doctor", false, d.Obstacles[0].Text}
	}

	var reasons []string
	for _, host := range d.Hosts {
		if to != "" && host.Host != to {
			continue
		}
		if host.Accepts {
			return answer{source: "doctor", isYes: true}
		}
		reasons = append(reasons, fmt.Sprint(host.Host, host.Obstacles))
	}
	return answer{"doctor", false, fmt.Sprint(reasons)}
}

func (j *judge) listGuestsOn(host string) (names []string) {
	for _, guest := range j.site.Guests {
		if j.cluster.Locate(guest.Name) == host {
			names = append(names, guest.Name)
		}
	}
	return names
}

// judgeDryRun says whether a guest leaves, and where to.
func judgeDryRun(source string, moves []api.DrainMove, err error, guest string) (_ answer, to string) {
	i := slices.IndexFunc(moves, func(m api.DrainMove) bool { return m.Name == guest })
	if i < 0 {
		return answer{source, false, fmt.Sprint("it is not listed: ", err)}, ""
	}
	return answer{source, moves[i].To != "", moves[i].Reason}, moves[i].To
}

// comparePreviews asks `drain --dry-run`, `doctor`, `vms`, `capacity` and `maintain --dry-run` whether each guest can leave a host.
func (j *judge) comparePreviews(host string) {
	client := j.cluster.Connect(host)
	plan, errPlan := client.PreviewDrain(j.ctx, drainRequest)
	rollingPlan, errRolling := j.newConductor(host).Preview(j.ctx)
	listed, _ := client.Guests(j.ctx) // without a list, nothing is compared

	for _, guest := range j.listGuestsOn(host) {
		question := fmt.Sprintf("may %s leave %s", guest, host)
		dryRun, to := judgeDryRun("drain --dry-run", plan.Moves, errPlan, guest)
		doctor := j.askDoctorWithCordons(guest)
		if !j.site.hasMate(guest) && !lacksCapacity(plan, guest) {
			j.compare(question, dryRun, doctor.judgeMove(to))
		}

		if errRolling == nil && len(rollingPlan.Hosts) == 1 {
			maintain, _ := judgeDryRun("maintain --dry-run", rollingPlan.Hosts[0].Migrations, nil, guest)
			j.compare(question, dryRun, maintain)
		}

		for _, vm := range listed {
			if vm.Name == guest && vm.Blocker != "" && !vm.IsContainer {
				j.compare(question, answer{"vms", false, vm.Blocker}, doctor.judgeMove(""))
			}
		}

	}
	j.compareDrainVerdict(host)
}

// compareDrainVerdict compares `capacity` with a dry run that has no flags.
func (j *judge) compareDrainVerdict(host string) {
	client := j.cluster.Connect(host)
	plan, err := client.PreviewDrain(j.ctx, api.DrainRequest{})
	capacity, _ := client.Capacity(j.ctx, api.CapacityQuery{}) // an error is no verdict

	i := slices.IndexFunc(capacity.Hosts, func(loss api.Loss) bool { return loss.Name == host && loss.Drain != nil })
	if i < 0 {
		return
	}
	verdict := capacity.Hosts[i].Drain

	if len(plan.Frozen) == 0 { // `capacity` does not ask whether the drain could begin now
		dryRun := answer{"drain --dry-run", plan.Fits, fmt.Sprint(err, plan.Moves, plan.Others)}
		j.compare("can "+host+" be emptied", dryRun, answer{"capacity", verdict.Empties, fmt.Sprint(verdict.Staying)})
	}
	for _, move := range plan.Moves {
		dryRun := answer{"drain --dry-run", move.To != "", move.Reason}
		j.compare(fmt.Sprintf("may %s leave %s", move.Name, host), dryRun, judgeStaying("capacity", verdict.Staying, move.Name))
	}
}

// lacksCapacity reports whether a guest stays because a host would be overloaded, which only `migrate` may risk.
func lacksCapacity(plan api.DrainPlan, guest string) bool {
	return slices.ContainsFunc(plan.Moves, func(m api.DrainMove) bool { return m.Name == guest && m.LacksCapacity })
}

func judgeStaying(source string, staying []api.HomelessVM, guest string) answer {
	for _, vm := range staying {
		if vm.Name == guest {
			return answer{source, false, vm.Reason}
		}
	}
	return answer{source: source, isYes: true}
}

// hasMate reports whether a guest must stay with another. A drain moves both or neither, and `doctor` asks about one.
func (s *Site) hasMate(name string) bool {
	for _, guest := range s.Guests {
		for _, rule := range guest.Rules {
			if rule.Kind == "affinity" && rule.Level == "must" && (guest.Name == name || rule.Value == name) {
				return true
			}
		}
	}
	return false
}

// isBusy reports whether a guest has the trait Busy. `doctor` lets each of two go to a host on which both do not fit.
func (s *Site) isBusy(name string) bool {
	return slices.ContainsFunc(s.Guests, func(guest Guest) bool { return guest.Name == name && guest.Trait == Busy })
}

// comparePlan expects that the first step of `plan` can be carried out.
func (j *judge) comparePlan(host string) {
	plan, err := j.cluster.Connect(host).ClusterPlan(j.ctx)
	if err != nil || len(plan.Steps) == 0 {
		return
	}

	move := plan.Steps[0].Move
	if guest := move.VMs[0].Name; !j.site.hasMate(guest) {
		doctor := j.askDoctorWithCordons(guest)
		j.compare(fmt.Sprintf("may %s go to %s", guest, move.To.Name), answer{"plan", plan.Steps[0].AdviseOnly == "", plan.Steps[0].AdviseOnly},
			doctor.judgeMove(move.To.Name))
	}
}

// comparePlacement expects that `place` offers the hosts that accept a plain guest.
func (j *judge) comparePlacement(host string) {
	plain := j.listGuestsOn(host)[0]
	doctor := j.askDoctorWithCordons(plain)
	placements, err := j.cluster.Connect(host).Place(j.ctx, api.PlaceRequest{Name: "new", VCPUs: GuestVCPUs, MemoryMiB: GuestGiB << 10})
	if err != nil || doctor.err != nil || len(doctor.Obstacles) > 0 {
		return
	}

	placement := placements.VMs[0]
	for _, choice := range append(placement.RunnersUp, placement.Best) {
		if choice.Host != host && choice.Host != "" && choice.Lacks == "" {
			j.compare("does "+choice.Host+" accept a guest", answer{source: "place", isYes: true}, doctor.judgeMove(choice.Host))
		}
	}
	for _, refusal := range placement.Refused {
		if refusal.Host != host {
			j.compare("does "+refusal.Host+" accept a guest", answer{"place", false, refusal.Reason}, doctor.judgeMove(refusal.Host))
		}
	}
}

// compareFailover expects that all hosts agree on which guests could restart elsewhere.
func (j *judge) compareFailover(hosts []string) {
	first := map[string]answer{}
	for _, asked := range hosts {
		capacity, _ := j.cluster.Connect(asked).Capacity(j.ctx, api.CapacityQuery{}) // an error is no verdict

		for _, loss := range capacity.Hosts {
			for _, guest := range j.listGuestsOn(loss.Name) {
				current := judgeStaying("capacity on "+asked, loss.Homeless, guest)
				if known, isKnown := first[guest]; isKnown {
					j.compare("can "+guest+" fail over", known, current)
				} else {
					first[guest] = current
				}
			}
		}
	}
}

// compareDrain compares a drain with its dry run, the verdicts on the reboot with each other, and the return with `doctor`.
func (j *judge) compareDrain(host string) {
	client := j.cluster.Connect(host)
	guests := j.listGuestsOn(host)
	plan, errPlan := client.PreviewDrain(j.ctx, drainRequest)
	if _, err := client.OrderDrain(j.ctx, drainRequest); err != nil {
		j.compare("may "+host+" be drained", answer{"drain --dry-run", errPlan == nil && plan.Fits, fmt.Sprint(errPlan)}, answer{"drain", false, err.Error()})
		return
	}

	hasLeft := map[string]bool{}
	j.awaitRest(func() bool {
		for _, guest := range guests {
			hasLeft[guest] = hasLeft[guest] || j.cluster.Locate(guest) != host
		}
		return len(j.listGuestsOn(host)) == 0
	})
	drain, _ := client.Drain(j.ctx) // only for its note
	for _, guest := range guests {
		dryRun, _ := judgeDryRun("drain --dry-run", plan.Moves, errPlan, guest)
		if dryRun.isYes && len(plan.Frozen) > 0 {
			dryRun = answer{dryRun.source, false, plan.Frozen[0]}
		}

		isRefilled := hasLeft[guest] && warnsOfRefill(&plan)
		drained := answer{"drain", j.cluster.Locate(guest) != host || isRefilled, drain.Note}
		j.compare(fmt.Sprintf("may %s leave %s", guest, host), dryRun, drained)
	}

	j.compareReboot(host)
	_, err := client.SetDrain(j.ctx, false, "")
	j.require(err)
	j.compareReturn(host, guests)
}

// warnsOfRefill reports whether a dry run says that the platform's balancer may send guests to the drained host.
func warnsOfRefill(plan *api.DrainPlan) bool {
	isRefill := func(o api.ShutdownObstacle) bool { return o.ID.Kind() == finding.Balancer }
	return plan.Shutdown != nil && slices.ContainsFunc(plan.Shutdown.Obstacles, isRefill)
}

func (j *judge) compareReturn(home string, guests []string) {
	time.Sleep(time.Minute) // until the others know that the host accepts guests

	expected := map[string]answer{}
	for _, guest := range guests {
		if j.cluster.Locate(guest) != home && !j.site.hasMate(guest) && !j.site.isBusy(guest) {
			doctor := j.askDoctorWithCordons(guest)
			expected[guest] = doctor.judgeMove(home)
		}
	}

	for _, host := range j.site.Hosts {
		if host != home && !j.site.hasFaultOn(host, AgentDead, HostCutOff) {
			j.require(j.cluster.Connect(host).ApproveReturn(j.ctx, home, api.ReturnApproval{}))
		}
	}
	state, err := j.cluster.Connect(home).BeginReturn(j.ctx)
	j.awaitRest(func() bool {
		if err == nil {
			state, err = j.cluster.Connect(home).Return(j.ctx)
		}
		return !state.Running
	})

	for guest, doctor := range expected {
		result := answer{"undrain --return", j.cluster.Locate(guest) == home, fmt.Sprint(state.VMs, err)}
		j.compare(fmt.Sprintf("may %s return to %s", guest, home), doctor, result)
	}
}

// compareMigration tries each destination of a guest, until one migration starts.
func (j *judge) compareMigration(guest string) {
	from := j.cluster.Locate(guest)
	start := slices.Index(j.site.Hosts, from)

	for _, to := range slices.Concat(j.site.Hosts[start+1:], j.site.Hosts[:start]) {
		doctor := j.askDoctor(guest)
		reply, err := j.cluster.Connect(from).Migrate(j.ctx, guest, api.MigrateRequest{To: to, RestartContainers: true})

		hasArrived := false
		if err == nil {
			j.awaitRest(func() bool {
				hasArrived = j.cluster.Locate(guest) == to
				return hasArrived
			})
		}

		// The guest must stay there, unless the reply says that the platform's balancer may move it on.
		isThere := j.cluster.Locate(guest) == to || reply.Balancer != ""
		migrate := answer{"migrate", hasArrived && isThere, fmt.Sprint(err)}
		j.compare(fmt.Sprintf("may %s go from %s to %s", guest, from, to), doctor.judgeMove(to), migrate)
		if err == nil {
			return
		}
	}
}

// awaitRest waits until something is done and the agents know that, or gives up.
func (j *judge) awaitRest(isDone func() bool) {
	const patience = 4 * time.Minute

	for began := time.Now(); !isDone() && time.Since(began) < patience; {
		time.Sleep(pollTime)
	}
	time.Sleep(2 * pollTime)
}
