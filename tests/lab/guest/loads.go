package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"headroom/tests/lab/wire"
)

// loadServer runs the loads that the lab sends.
type loadServer struct {
	memory  workingSet
	running map[wire.Operation]*runningLoad
	timed   *runningLoad

	startedAt time.Time
	totals    operationTotals
}

// serveLoads answers one request after the other. It returns only if it fails.
func serveLoads(address string) error {
	if err := unix.Mount("dev", "/dev", "devtmpfs", 0, ""); err != nil {
		return fmt.Errorf("mount /dev: %w", err)
	}
	if err := configureInterface("eth0", net.ParseIP(address).To4()); err != nil {
		return err
	}
	listener, err := net.Listen("tcp4", net.JoinHostPort(address, wire.LoadPort))
	if err != nil {
		return err
	}
	fmt.Print(wire.Report{Seq: 1}) // the lab waits for it
	s := loadServer{running: map[wire.Operation]*runningLoad{}, startedAt: time.Now()}
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		reply, err := s.answer(conn)
		if err != nil {
			fmt.Fprint(conn, err)
		} else {
			fmt.Fprint(conn, reply+wire.LoadOK)
		}
		conn.Close()
	}
}

func (s *loadServer) answer(request io.Reader) (string, error) {
	line, _, err := bufio.NewReader(request).ReadLine()
	if err != nil {
		return "", err
	}
	switch string(line) {
	case wire.ReadLatencies:
		return s.formatLatencies()
	case wire.ReadCounters:
		return s.formatCounters()
	}
	load, err := wire.ParseLoad(string(line))
	if err != nil {
		return "", err
	}
	if earlier := s.running[load.Operation]; earlier != nil {
		earlier.isStopped.Store(true)
	}
	workers, err := s.openWorkers(load.Operation)
	if err != nil {
		return "", err
	}
	started := startLoad(load, workers, &s.totals)
	s.running[load.Operation] = started
	if load.IsTimed {
		s.timed = started
	}
	return "", nil
}

func (s *loadServer) formatLatencies() (string, error) {
	if s.timed == nil {
		return "", errors.New("no latencies: start a timed load first")
	}
	s.timed.workers.Wait()
	var text []byte
	for _, latency := range s.timed.latencies {
		text = fmt.Appendln(text, latency.Microseconds())
	}
	return string(text), s.timed.err
}

// runningLoad hands the operations of a load to its workers when they are due.
type runningLoad struct {
	workers   sync.WaitGroup
	isStopped atomic.Bool

	mu        sync.Mutex
	latencies []time.Duration
	err       error
}

func startLoad(load wire.Load, workers []worker, totals *operationTotals) *runningLoad {
	r := &runningLoad{}
	queue := make(chan time.Time)
	for _, w := range workers {
		r.workers.Go(func() {
			defer w.close()
			for due := range queue {
				begun := time.Now()
				err := w.operate()
				totals.addOperation(time.Since(begun))
				if load.IsTimed {
					r.record(time.Since(due), err)
				}
			}
		})
	}
	go r.dispatch(load, queue)
	return r
}

func (r *runningLoad) dispatch(load wire.Load, queue chan<- time.Time) {
	defer close(queue)
	begun := time.Now()
	for at := range load.Schedule {
		due := begun.Add(at)
		wait := time.Until(due)
		time.Sleep(wait)
		if r.isStopped.Load() {
			return
		}
		if load.IsTimed || -wait < wire.Deadline {
			queue <- due
		}
	}
}

func (r *runningLoad) record(latency time.Duration, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.latencies = append(r.latencies, latency)
	if err != nil {
		r.err = err
	}
}
