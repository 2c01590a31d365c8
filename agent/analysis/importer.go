package analysis

import (
	"errors"

	"headroom/agent/history"
)

// ImportStore keeps the history: history.Store.
type ImportStore interface {
	Import(k history.Key, points []history.Point) error
	// Commit returns when all imports are on the disk.
	Commit() error
	TotalsStore
}

// Importer adds to the history of VMs.
type Importer struct {
	Store ImportStore
	// Relearn forecasts the next day of a VM anew. The forecaster reads only what is newer than its
	// last look, and would not see an import without this call.
	Relearn func(vm string)
}

// Import adds means of api.ImportStep. A signal that is refused does not keep the others out.
// The others are on the disk when it returns.
func (im Importer) Import(vm string, means map[history.Signal][]history.Point) error {
	var errs []error
	for signal, points := range means {
		err := im.Store.Import(history.Key{VM: vm, Signal: signal}, points)
		if err == nil && (signal == history.CPUUsed || signal == history.CPUDemand) {
			err = im.saveOldHours(vm, points)
		}
		if err != nil {
			errs = append(errs, err)
		}
	}
	if len(errs) < len(means) {
		im.Relearn(vm)
		errs = append(errs, im.Store.Commit())
	}
	return errors.Join(errs...)
}
