package peers

import (
	"testing"

	"headroom/mesh"
)

// TestProcessorHasOneName: libvirt 9.0 says kvm64, and 10.10 says kvm64-v1.
func TestProcessorHasOneName(t *testing.T) {
	c := New(Options{Processor: func() string { return "Intel-6-85.7" }})
	c.ownCPUModel.Store(new("kvm64"))
	for processor, want := range map[string]string{"Intel-6-85.7": "kvm64", "AMD-25-1.1": "kvm64-v1", "": "kvm64-v1"} {
		if got := c.nameProcessor(mesh.Tags{CPUModel: "kvm64-v1", Processor: processor}); got != want {
			t.Errorf("a peer with %q has the model %s, want %s", processor, got, want)
		}
	}
}
