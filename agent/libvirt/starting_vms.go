package libvirt

import (
	"maps"
	"sync"
	"time"

	"headroom/agent/platform"
)

// startupTime is how long after its hook a VM may still be listed as shut off.
const startupTime = time.Minute

// startingVMs has the VMs for which libvirt has lately called its hook. No list of libvirt shows their disks yet.
type startingVMs struct {
	mu   sync.Mutex
	byID map[string]startingVM // guarded by mu
}

type startingVM struct {
	dom platform.Domain
	// answeredAt is zero while libvirt waits for the hook. It answers no question about this VM then, and lists none.
	answeredAt time.Time
}

// begin notes a VM until some time after end is called.
func (s *startingVMs) begin(dom platform.Domain) (end func()) {
	s.store(startingVM{dom: dom})

	return func() { s.store(startingVM{dom: dom, answeredAt: time.Now()}) }
}

func (s *startingVMs) store(vm startingVM) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.byID == nil {
		s.byID = map[string]startingVM{}
	}

	maps.DeleteFunc(s.byID, func(_ string, old startingVM) bool { return old.hasStarted() })
	s.byID[vm.dom.ID] = vm
}

func (vm *startingVM) hasStarted() bool {
	return !vm.answeredAt.IsZero() && time.Since(vm.answeredAt) > startupTime
}

// list returns the VMs whose hook has yet to answer, and those for which it just has.
func (s *startingVMs) list() (waiting, answered []platform.Domain) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, vm := range s.byID {
		switch {
		case vm.answeredAt.IsZero():
			waiting = append(waiting, vm.dom)
		case !vm.hasStarted():
			answered = append(answered, vm.dom)
		}
	}

	return waiting, answered
}
