package planner

import (
	"strings"
	"testing"
	"time"
)

func TestFailureCountsAgainstItsCause(t *testing.T) {
	p := DefaultPolicy()
	for history, want := range map[string]string{ // the moves that rest; * is any host
		"x>b":          "x>b",
		"x>b x>c":      "x>* x>b x>c",
		"x>b y>b":      "x>b y>b z>b",
		"x>b y>b z>b+": "x>b y>b",
		"x>b x>c x>d+": "",
	} {
		var l Learned
		for migration := range strings.FieldsSeq(history) {
			l = l.Note(MigrationResult{At: epoch, VM: VMID(migration[:1]), To: HostID(migration[2:3]), OK: len(migration) > 3})
		}
		var got []string
		for _, vm := range []VMID{"x", "y", "z"} {
			for _, to := range []string{"*", "b", "c"} {
				if l.restOf(vm, HostID(strings.Trim(to, "*")), epoch.Add(time.Minute), &p) != nil {
					got = append(got, string(vm)+">"+to)
				}
				if l.restOf(vm, HostID(strings.Trim(to, "*")), epoch.Add(10*time.Minute), &p) != nil {
					t.Errorf("%s: %s to %s is not tried again after ten minutes", history, vm, to)
				}
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("after %s these rest: %v, want %s", history, got, want)
		}
	}
}

// Most of the time of a small copy is the start of QEMU at the destination.
func TestSmallMigrationDoesNotSpoilTheLink(t *testing.T) {
	p := DefaultPolicy()
	for _, sent := range []uint64{3 << 20, 250 << 20} {
		l := Learned{}.Note(MigrationResult{At: epoch, To: "b", OK: true, Bytes: sent, CopyTime: 1500 * time.Millisecond, PredictedCopyTime: time.Second / 10})
		if got := l.Link("c", p).Bandwidth; got != p.Bandwidth || l.CopyRatio != 0 {
			t.Errorf("after a copy of %d bytes: %v bytes/s, times %v", sent, got, l.CopyRatio)
		}
	}
}

func TestLinksAge(t *testing.T) {
	p := DefaultPolicy()
	l := Learned{}.Note(MigrationResult{At: epoch, To: "b", OK: true, Bytes: 1e9, CopyTime: 100 * time.Second, PredictedCopyTime: 2 * time.Second})
	if got := l.Forget(epoch.Add(keepLinks)).Link("b", p).Bandwidth; got != 1e7 {
		t.Errorf("%v bytes/s after a week, want what was measured", got)
	}
	if old := l.Forget(epoch.Add(keepLinks + 1)); old.Link("b", p).Bandwidth != p.Bandwidth || old.CopyRatio != 0 {
		t.Errorf("after more than a week: %+v", old)
	}
}

func TestAutoConvergeLetsABusyVMMove(t *testing.T) {
	p, vm := DefaultPolicy(), testVM("db", 8192, demandShape{level: 1})
	vm.DirtyRate = 2 * p.Bandwidth
	if PredictCopy(vm, Learned{}, "b", p).Converges {
		t.Fatal("control: it converges without")
	}
	p.AutoConverge = true
	if plan := planCopy(&vm, LinkEstimate{Bandwidth: p.Bandwidth}, &Learned{}, &p); !plan.converges || plan.slowdown != 0.75 {
		t.Errorf("%+v, want a copy that ends with the VM at a quarter of its speed", plan)
	}
}

func TestHostAtWhichArrivalsFailTakesNoVM(t *testing.T) {
	src, _, p := hostUnderPressure()
	dst, need := testHost("b", 4, 2048), NeedOf(src.VMs[0], *src)
	dst.ArrivalsFail = "3 VMs in a row failed to arrive"
	if s := Slots(*dst, p.SlotClasses, 0.95, epoch)[0]; s.Free != 0 || s.Why != dst.ArrivalsFail {
		t.Errorf("slots: %+v", s)
	}
	for _, need.Operator = range []bool{false, true} {
		if o := MakeOffer(epoch, *dst, need, p); hasKind(o.Refusals, RefuseUnhealthy) == need.Operator {
			t.Errorf("by an operator: %v: %v", need.Operator, o.Refusals)
		}
	}
}
