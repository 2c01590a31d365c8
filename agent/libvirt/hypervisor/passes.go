package hypervisor

import (
	"cmp"
	"context"
	"time"

	"libvirt.org/go/libvirt"
)

// QEMU copies memory in passes, and stops the VM as soon as it can send the rest within the
// blackout that it aims at. It stops a small VM in its first pass, for as long as it may. So
// the driver begins with a short blackout, and doubles it with each pass.

// firstDowntime is a part of MigrateRequest.TargetBlackout.
const firstDowntime = 1.0 / 16

// maxCompressionRatio is safe in the first two passes, without a change of their downtime.
const maxCompressionRatio = 8

// Compressor makes a link seem faster to QEMU: compression.Session.
type Compressor interface {
	// LimitRatio bounds that factor, and returns when QEMU has forgotten a higher speed. It is 1 at first.
	LimitRatio(ctx context.Context, ratio float64)
	// TakeRatio returns the mean factor since its last call.
	TakeRatio() float64
}

// passLimits apply to one pass. If the memory that is left at the switchover does not compress, the downtime is
// their product.
type passLimits struct {
	downtime time.Duration
	ratio    float64
}

// planPass returns the limits of a pass, given the last one's limit of compression and what that has achieved.
// Compression that pays keeps its ratio, and the downtime waits for it. So QEMU switches over with as many bytes left
// as without compression, and a VM whose changes do not compress soon has its whole downtime.
func (r *MigrateRequest) planPass(pass uint64, lastRatio, achieved float64) passLimits {
	usual := r.downtimeInPass(pass)

	longest := r.findLongestDowntime()
	if pass < MaxDowntimePass {
		longest = min(longest, r.TargetBlackout)
	}

	// libvirt counts whole milliseconds.
	ratio := min(lastRatio, max(float64(longest)/float64(usual), achieved), float64(longest.Milliseconds()))
	if ratio < minCompressionRatio {
		ratio = 1
	}

	return passLimits{downtime: min(usual, time.Duration(float64(longest)/ratio)), ratio: ratio}
}

// minCompressionRatio is worth a shorter downtime.
const minCompressionRatio = 1.1

func (r *MigrateRequest) findLongestDowntime() time.Duration {
	return cmp.Or(r.MaxDowntime, r.TargetBlackout)
}

// lengthenDowntime lets the blackout that QEMU aims at grow up to its limit. The caller must call end.
func (d *Libvirt) lengthenDowntime(ctx context.Context, r MigrateRequest) (end func()) {
	passes, forget := d.passes.waitFor(r.ID)
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.followPasses(ctx, passes, func(downtime time.Duration) error {
			_, err := callOnDomain(ctx, d, d.domainPool, r.ID, "raise the downtime limit of", func(dom *libvirt.Domain) (struct{}, error) {
				return struct{}{}, setDowntime(dom, downtime)
			})
			return err
		})
	}()
	return func() {
		cancel()
		forget()
		<-done
	}
}

const firstPassInterval = 100 * time.Millisecond

// followPasses applies the limits of each pass. The ratio falls before the downtime rises, and it first rises when
// QEMU is known to have a short downtime.
func (r *MigrateRequest) followPasses(ctx context.Context, passes <-chan uint64, setDowntime func(time.Duration) error) {
	compressor := cmp.Or[Compressor](r.Compressor, noCompressor{})
	limits := passLimits{ratio: maxCompressionRatio}
	isCompressing := false

	// Since 11.1, QEMU does not announce the first pass. So its limits are tried until they hold.
	firstPass := time.Tick(firstPassInterval)

	for {
		select {
		case <-firstPass:
			limits = r.planPass(1, limits.ratio, 1)
		case pass := <-passes:
			firstPass = nil
			limits = r.planPass(pass, limits.ratio, compressor.TakeRatio())
		case <-ctx.Done():
			return
		}

		if isCompressing {
			compressor.LimitRatio(ctx, limits.ratio)
		}

		if setDowntime(limits.downtime) != nil {
			continue // the next pass tries again
		}

		firstPass = nil

		if limits.downtime == r.findLongestDowntime() {
			return
		}

		compressor.LimitRatio(ctx, limits.ratio)
		isCompressing = true
	}
}

type noCompressor struct{}

func (noCompressor) LimitRatio(context.Context, float64) {}
func (noCompressor) TakeRatio() float64                  { return 1 }

// onMigrationPass runs in libvirt's event loop and must not block.
func (d *Libvirt) onMigrationPass(_ *libvirt.Connect, dom *libvirt.Domain, ev *libvirt.DomainEventMigrationIteration) {
	if id, err := dom.GetUUIDString(); err == nil {
		d.passes.deliver(id, uint64(ev.Iteration))
	}
}

// MaxDowntimePass is the first pass in which MigrateRequest.MaxDowntime applies. A quiet VM has converged
// by then, so it is not paused for longer than usual.
const MaxDowntimePass = 4

// downtimeInPass returns the downtime that QEMU may cause in a pass.
func (r *MigrateRequest) downtimeInPass(pass uint64) time.Duration {
	usual := downtimeInPass(pass, r.TargetBlackout)
	if r.MaxDowntime > 0 && (pass >= MaxDowntimePass || r.MaxDowntime < usual) {
		return r.MaxDowntime
	}
	return usual
}

// downtimeInPass returns the blackout that QEMU may cause after a pass, the first of which is 1.
func downtimeInPass(pass uint64, limit time.Duration) time.Duration {
	aim := time.Duration(float64(limit) * firstDowntime)
	for ; pass > 1 && aim < limit; pass-- {
		aim *= 2
	}
	return min(max(aim, time.Millisecond), limit)
}

func setDowntime(dom *libvirt.Domain, d time.Duration) error {
	return dom.MigrateSetMaxDowntime(uint64(d.Milliseconds()), 0)
}
