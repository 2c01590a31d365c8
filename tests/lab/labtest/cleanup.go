package labtest

import (
	"errors"
	"slices"
	"sync"
	"testing"
)

// cleanups has all functions that Cleanup was given. Each of them acts only once.
var cleanups struct {
	sync.Mutex
	list []func() error
}

// Cleanup is t.Cleanup for what must not outlast an interrupted test, such as whole machines.
func Cleanup(t testing.TB, undo func() error) {
	undoOnce := sync.OnceValue(undo)

	cleanups.Lock()
	cleanups.list = append(cleanups.list, undoOnce)
	cleanups.Unlock()

	t.Cleanup(func() {
		if err := undoOnce(); err != nil {
			t.Error(err)
		}
	})
}

func runCleanups() error {
	cleanups.Lock()
	defer cleanups.Unlock()

	var errs []error
	for _, undo := range slices.Backward(cleanups.list) {
		errs = append(errs, undo())
	}

	return errors.Join(errs...)
}
