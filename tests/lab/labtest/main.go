package labtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"headroom/tests/lab/cluster"
	"headroom/tests/testutil"
)

var (
	// programDir is set by Main.
	programDir string

	startedLabs atomic.Int64
	// running has a key for each *cluster.Cluster between Up and Down.
	running sync.Map
	// changing is shared by Up and Down. Main takes it for good, so that no lab appears after it has removed them all.
	changing sync.RWMutex
)

var buildProgram = sync.OnceValues(func() (string, error) {
	if programDir == "" {
		return "", errors.New("call labtest.Main from TestMain")
	}

	return testutil.BuildHeadroom(context.Background(), programDir)
})

// Program returns the path of headroom, built from the current code.
func Program(t testing.TB) string {
	t.Helper()

	program, err := buildProgram()
	if err != nil {
		t.Fatal(err)
	}

	return program
}

// Main runs the tests, removes the program and all labs, and exits. SIGINT and SIGTERM end the tests early.
func Main(m *testing.M) {
	code, err := runTests(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)

		code = 1
	}

	os.Exit(code)
}

func runTests(m *testing.M) (code int, err error) {
	programDir, err = os.MkdirTemp("", "headroom-labtest-")
	if err != nil {
		return 0, err
	}

	// An agent runs as another user.
	if err := os.Chmod(programDir, 0o755); err != nil {
		return 0, err
	}

	interrupted, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	ended := make(chan int, 1)
	go func() { ended <- m.Run() }()

	select {
	case code = <-ended:
	case <-interrupted.Done():
		fmt.Fprintln(os.Stderr, "interrupted: removing the labs, which lets the remaining tests fail")

		err = errors.Join(errors.New("FAIL: the tests were interrupted"), runCleanups())
	}

	return code, errors.Join(err, removeAll())
}

func removeAll() error {
	changing.Lock()

	var errs []error
	for c := range running.Range {
		errs = append(errs, remove(c.(*cluster.Cluster)))
	}

	return errors.Join(errors.Join(errs...), os.RemoveAll(programDir))
}
