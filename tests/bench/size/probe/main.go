// Command probe measures one cluster for bench-size, and prints a cost.Result as JSON.
//
// It is a program of its own so that the benchmark can also build it at its reference commit. It must not use anything
// that is missing there.
package main

import (
	"encoding/json"
	"flag"
	"log"
	"os"
	"path/filepath"
	"runtime/pprof"
	"testing"

	"headroom/tests/bench/runner"
	"headroom/tests/bench/size/cost"
)

func main() { runner.MainAsTest(measureCluster) }

func measureCluster() {
	var o cost.Options
	flag.IntVar(&o.Hosts, "hosts", 12, "the `number` of hosts")
	flag.IntVar(&o.VMs, "vms", 665, "the `number` of VMs")
	flag.BoolVar(&o.Grows, "runway", true, "let the cluster grow, so that it has a runway")
	profiles := flag.String("profiles", "", "write a CPU profile of each request to this `directory`")
	flag.Parse()
	if o.Hosts < 1 || o.VMs < o.Hosts {
		log.Fatal("give at least one host, and as many VMs")
	}
	if *profiles != "" {
		o.Observe = startProfiler(*profiles)
	}
	var result cost.Result
	if !runner.RunTest("cost", func(t *testing.T) { result = cost.Measure(t, o) }) {
		os.Exit(1)
	}
	if err := json.NewEncoder(os.Stdout).Encode(result); err != nil {
		log.Fatal(err)
	}
}

// startProfiler returns a cost.Options.Observe. Its goroutine runs outside virtual time, until the program ends.
func startProfiler(directory string) func(string, func()) {
	names, done := make(chan string), make(chan struct{})
	go func() {
		for name := range names {
			file, err := os.Create(filepath.Join(directory, name+".pprof"))
			if err == nil {
				err = pprof.StartCPUProfile(file)
			}
			if err != nil {
				log.Fatal(err)
			}
			done <- struct{}{}
			<-names
			pprof.StopCPUProfile()
			file.Close()
			done <- struct{}{}
		}
	}()
	return func(name string, request func()) {
		names <- name
		<-done
		request()
		names <- name
		<-done
	}
}
