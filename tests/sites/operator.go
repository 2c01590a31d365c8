package sites

import (
	"slices"
	"time"

	"headroom/agent/api"
)

const (
	pollTime = 5 * time.Second
	// quietTime is for how long nothing must have moved until an operator takes a drain for stuck.
	quietTime = 2 * time.Minute
	// patience is how long an operator waits for anything.
	patience = 2 * time.Hour
)

// AskDryRun is `drain --dry-run`. query has more parameters, such as "for_s=7200".
func (h *Host) AskDryRun(query string) api.DrainPlan {
	return Ask[api.DrainPlan](h, "GET /drain/plan?"+query, nil)
}

// AskLoss returns what `capacity` says on a host about its own loss.
func (h *Host) AskLoss() api.Loss {
	return findLoss(Ask[api.Capacity](h, "GET /capacity", nil), h.Name)
}

func findLoss(c api.Capacity, host string) api.Loss {
	if i := slices.IndexFunc(c.Hosts, func(l api.Loss) bool { return l.Name == host }); i >= 0 {
		return c.Hosts[i]
	}
	return api.Loss{}
}

// Drain is `drain --wait`. It gives up once nothing moves any more.
func (h *Host) Drain(r api.DrainRequest) api.Drain {
	Ask[api.Drain](h, "PUT /drain", r)
	return h.awaitDrain(quietTime, func() {})
}

// awaitDrain waits until the host is empty, or no VM has been leaving for some time. It calls look meanwhile.
func (h *Host) awaitDrain(quiet time.Duration, look func()) api.Drain {
	began, lastMigration, left := time.Now(), time.Now(), -1
	for {
		d := Ask[api.Drain](h, "GET /drain", nil)
		if d.Outgoing > 0 || d.VMs != left {
			lastMigration, left = time.Now(), d.VMs
		}
		if look(); d.Done() || time.Since(lastMigration) > quiet || time.Since(began) > patience {
			return d
		}
		time.Sleep(pollTime)
	}
}

// BringBack is `undrain --return`. Like the playbook for upgrades, it then migrates the VMs that are only advised.
func (h *Host) BringBack() api.Return {
	Ask[api.Drain](h, "DELETE /drain", nil)
	r := Ask[api.Return](h, "POST /drain/return", nil)
	for ; r.Running; r = Ask[api.Return](h, "GET /drain/return", nil) {
		time.Sleep(pollTime)
	}
	for _, vm := range r.VMs {
		if vm.State == api.ReturnAdvised {
			h.site.FindHost(vm.Host).sendByHand(vm.Name, h)
		}
	}
	return r
}

// ApproveReturn is what `undrain --return` does first with an operator certificate.
func (h *Host) ApproveReturn() {
	for _, other := range h.site.Hosts {
		Ask[struct{}](other, "POST /drain/return/approve/"+h.Name, nil)
	}
}

// sendByHand is `migrate --wait`. It tries for a minute, as the destination may still be busy.
func (h *Host) sendByHand(vm string, to *Host) {
	for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(pollTime) {
		if _, err := Try[api.MigrateReply](h, "POST /vms/"+vm+"/migrate", api.MigrateRequest{To: to.Name}); err == nil {
			break
		}
	}
	for time.Sleep(pollTime); Ask[api.Drain](h, "GET /drain", nil).Outgoing > 0; {
		time.Sleep(pollTime)
	}
}

// AwaitRest waits until no VM has moved for some time, and reports whether that came within a limit.
func (s *Site) AwaitRest(quiet, limit time.Duration) bool {
	for began := time.Now(); time.Since(began) < limit; {
		before := len(s.ListMigrations())
		time.Sleep(quiet)
		if after := s.ListMigrations(); len(after) == before && !slices.ContainsFunc(after, func(m api.Migration) bool { return m.Ended == nil }) {
			return true
		}
	}
	return false
}
