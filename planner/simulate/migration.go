package simulate

import (
	"math"
	"slices"
)

// Move is a migration that a policy asks for: the indices of a VM and a host.
type Move struct{ VM, To int }

// migration is a migration under way.
type migration struct {
	vm, from, to int
	start, end   float64 // s
	copyStart    float64 // after start if it waits for the link
	bytes        float64 // MiB
	downtime     float64 // s
	fails        bool
}

// Pre-copy sends in each round what the VM changed during the last one, until the rest
// can be sent within the target blackout.
const (
	downtimeBase   = 0.1 // s, without the last pages
	targetDowntime = 0.3 // s
	maxCopyRounds  = 30
)

// simulateCopy returns how many MiB a migration sends, and its blackout in s.
func (st *simulation) simulateCopy(g *vmState, h *hostState) (sent, downtime float64) {
	size := g.Memory
	if g.Resident != nil {
		size = math.Min(size, math.Max(1, float64(g.Resident[min(st.tick, len(g.Resident)-1)])))
	}
	ratio := st.setup.DirtyShare * size / h.Bandwidth
	sent = size
	last := size
	for range maxCopyRounds {
		if last*ratio <= targetDowntime*h.Bandwidth {
			break
		}
		last *= math.Min(1, ratio)
		sent += last
	}
	return sent + g.LocalDisk, downtimeBase + math.Min(size, last*ratio)/h.Bandwidth
}

// startMigration begins a migration, and says whether it could begin. It cannot if the VM
// is deleted or already there, if the host has too little memory, or if either host is unmanaged.
func (st *simulation) startMigration(m Move) bool {
	g, h := &st.vms[m.VM], &st.hosts[m.To]
	if g.deleted || g.home < 0 || g.home == m.To || h.unmanaged || st.hosts[g.home].unmanaged ||
		!h.isReceiving(m.VM) && !st.memoryFits(m.To, m.VM) {
		st.counts.refused++
		return false
	}
	f := migration{vm: m.VM, from: g.home, to: m.To, start: st.now, copyStart: st.now}
	f.bytes, f.downtime = st.simulateCopy(g, h)
	from := &st.hosts[g.home]
	if st.setup.SharedLinks {
		f.copyStart = max(st.now, from.sendsUntil, h.receivesUntil)
	}
	f.end = f.copyStart + f.bytes/h.Bandwidth*st.counts.drawSlowdown()
	from.sendsUntil, h.receivesUntil = f.end, f.end
	f.fails = st.counts.drawFailure()
	g.moving = true
	if !h.isReceiving(m.VM) {
		h.incoming = append(h.incoming, m.VM)
		h.vms = append(h.vms, m.VM)
	}
	st.shareCapacity(m.To, st.now)
	st.shareCapacity(g.home, st.now)
	st.updateSums(m.To)
	st.updateSums(g.home)
	st.migrations = append(st.migrations, f)
	st.counts.countStarted(st, f)
	return true
}

// endMigrations ends the migrations that are due until t, in order of time, and tells the
// policy.
func (st *simulation) endMigrations(t float64, p policy) {
	for {
		next := math.Inf(1)
		for _, f := range st.migrations {
			next = math.Min(next, f.end)
		}
		if next > t {
			return
		}
		st.updateTo(math.Max(next, st.now), false)
		var due []migration
		st.migrations = slices.DeleteFunc(st.migrations, func(f migration) bool {
			if f.end == next {
				due = append(due, f)
			}
			return f.end == next
		})
		for _, f := range due {
			st.endMigration(f)
		}
		st.updateTo(st.now, false)
		if w, ok := p.(migrationObserver); ok {
			for _, f := range due {
				w.migrationEnded(st, f)
			}
		}
	}
}

// endMigration moves the VM to its new host, or leaves it where it was if the migration
// fails.
func (st *simulation) endMigration(f migration) {
	g, to := &st.vms[f.vm], &st.hosts[f.to]
	same := func(v int) bool { return v == f.vm }
	to.incoming = slices.DeleteFunc(to.incoming, same)
	to.vms = slices.DeleteFunc(to.vms, same)
	g.moving = false
	if !f.fails {
		if g.home >= 0 {
			from := &st.hosts[g.home]
			from.vms = slices.DeleteFunc(from.vms, same)
			st.updateSums(g.home)
		}
		st.counts.countEnded(st, f)
		g.lastFrom, g.leftAt = f.from, st.now
		g.home = f.to
		to.vms = append(to.vms, f.vm)
	}
	st.updateSums(f.to)
}
