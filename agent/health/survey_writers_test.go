package health

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"headroom/agent/platform"
)

func newWriter(id string, servers ...platform.Digest) *platform.Domain {
	disk := platform.WrittenDisk{Name: platform.NewDigest("rbd:vms/web"), Servers: servers, Target: "vda"}
	return &platform.Domain{ID: id, Name: "web" + id, WrittenDisks: []platform.WrittenDisk{disk}}
}

func newAnswerWith(host string, vms ...*platform.Domain) answer {
	a := answer{name: host}
	a.RunningVMs = map[string]string{}

	for _, vm := range vms {
		a.RunningVMs[vm.ID] = vm.Name
		a.addWrittenDisks(vm)
	}

	return a
}

func TestSecondWriterIsFound(t *testing.T) {
	const found = "two running VMs write to one disk: vda of web1 on hv1, and vda of web2 on "

	first := newWriter("1", "a")
	for name, c := range map[string]struct {
		beside, elsewhere []*platform.Domain
		want              []string
	}{
		"on another host": {nil, []*platform.Domain{newWriter("2", "a", "b"), newWriter("3", "a")}, []string{found + "hv2"}},
		"on its own host": {[]*platform.Domain{newWriter("2", "a")}, nil, []string{found + "hv1"}},
		"another server":  {nil, []*platform.Domain{newWriter("2", "b")}, nil},
		"the same VM":     {nil, []*platform.Domain{first}, nil},
	} {
		survey := clusterSurvey{answers: []answer{
			newAnswerWith("hv1", append(c.beside, first)...),
			newAnswerWith("hv2", c.elsewhere...),
		}}

		var texts []string

		for _, p := range survey.findSecondWriters() {
			texts = append(texts, p.Text)

			if !survey.isWitness(&survey.answers[0], &p) {
				t.Errorf("%s: the problem could end without an answer of hv1", name)
			}
		}

		if !slices.Equal(texts, c.want) {
			t.Errorf("%s: %q", name, texts)
		}
	}
}

func TestDisksOfTheLargestHostLeaveSpaceInItsAnswer(t *testing.T) {
	const limit = 224 << 10 // of the 256 KiB that the mesh carries

	digest := platform.NewDigest("any")

	var vms []*platform.Domain

	for i := range maxVMs {
		vm := newWriter(fmt.Sprintf("%036d", i), slices.Repeat([]platform.Digest{digest}, platform.MaxDiskServers)...)
		vm.Name = strings.Repeat("x", maxReportedVMName)
		vm.WrittenDisks[0].Cluster = digest
		vm.WrittenDisks[0].Image = digest
		vms = append(vms, vm)
	}

	encoded, err := json.Marshal(newAnswerWith("hv1", vms...).HostFacts)
	if err != nil || len(encoded) > limit {
		t.Errorf("%d bytes: %v", len(encoded), err)
	}
}
