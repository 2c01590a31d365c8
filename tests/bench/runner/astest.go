package runner

import (
	"flag"
	"os"
	"testing"
)

// MainAsTest calls main inside a test and exits. A benchmark that calls [RunTest] must start this way.
func MainAsTest(main func()) {
	testing.Init()
	_ = flag.CommandLine.Parse(nil) // so that package testing leaves the arguments to the runner
	testing.Main(matchAll, []testing.InternalTest{{Name: "benchmark", F: func(*testing.T) {
		main()
		os.Exit(0) // before package testing prints a line after the figures
	}}}, nil, nil)
}

// RunTest runs a test and reports whether it passed. Only tests can have virtual time.
func RunTest(name string, test func(*testing.T)) bool {
	return testing.RunTests(matchAll, []testing.InternalTest{{Name: name, F: test}})
}

func matchAll(_, _ string) (bool, error) { return true, nil }
