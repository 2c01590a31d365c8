package host

import (
	"cmp"
	"slices"
	"strings"
)

// cephPrograms are the daemons. Tools such as ceph-monstore-tool have names that begin alike.
var cephPrograms = []string{"ceph-osd", "ceph-mon", "ceph-mds"}

// CephProcess is a running daemon of any Ceph cluster.
type CephProcess struct {
	// Service is "osd", "mon" or "mds".
	Service string
	// ID is the 3 of "osd.3"; empty: the command line does not tell.
	ID string
}

// Name returns a name such as "osd.3", or only the service.
func (p CephProcess) Name() string { return strings.TrimSuffix(p.Service+"."+p.ID, ".") }

// listCephProcesses reads "--id 3", as Ceph's own units pass it, and cephadm's "-n osd.3".
func listCephProcesses(running []Process) (daemons []CephProcess) {
	for _, process := range running {
		if !slices.Contains(cephPrograms, process.Name) {
			continue
		}

		arguments := process.ReadArguments()
		if len(arguments) == 0 {
			continue
		}

		_, idInName, _ := strings.Cut(arguments.FindOption("-n", "--name"), ".")
		daemons = append(daemons, CephProcess{
			Service: strings.TrimPrefix(process.Name, "ceph-"),
			ID:      cmp.Or(arguments.FindOption("-i", "--id"), idInName),
		})
	}

	return daemons
}
