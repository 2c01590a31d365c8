package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The benchmark measures processes that it starts itself: this program with the
// environment variable testProcessEnv, which selects one of two roles.
//
//	idle   has vmThreads sleeping threads; each input line wakes all of them once
//	work   runs the commands "pingpong N", "spin MS", "read FILE N" and "fail N"
const testProcessEnv = "HEADROOM_BENCH_HELPER"

// vmThreads is the number of threads of a process that represents a VM.
const vmThreads = 8

// vmFiles stands for the images, sockets and event descriptors of a QEMU, which the feature kvm-exits visits.
const vmFiles = 64

// testProcess is a process that the benchmark started.
type testProcess struct {
	cmd   *exec.Cmd
	in    io.WriteCloser
	lines *bufio.Scanner
}

// startTestProcess starts a process and waits until it is ready.
func startTestProcess(role string) (*testProcess, error) {
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = append(os.Environ(), testProcessEnv+"="+role, "GOMAXPROCS=2", "GOGC=off")
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	h := &testProcess{cmd: cmd, in: in, lines: bufio.NewScanner(out)}
	if _, err := h.readAnswer(); err != nil {
		return nil, errors.Join(err, h.stop())
	}
	return h, nil
}

func (h *testProcess) pid() int { return h.cmd.Process.Pid }

func (h *testProcess) readAnswer() (string, error) {
	if !h.lines.Scan() {
		return "", fmt.Errorf("helper process %d does not answer: %v", h.pid(), h.lines.Err())
	}
	return h.lines.Text(), nil
}

// command sends a command and returns the duration that the process answers.
func (h *testProcess) command(line string) (time.Duration, error) {
	if _, err := fmt.Fprintln(h.in, line); err != nil {
		return 0, err
	}
	text, err := h.readAnswer()
	if err != nil {
		return 0, err
	}
	return time.ParseDuration(text)
}

func (h *testProcess) stop() error {
	err := h.in.Close()
	_ = h.cmd.Process.Kill()
	_ = h.cmd.Wait() // returns an error because it was killed
	return err
}

func stopProcesses(hs []*testProcess) {
	for _, h := range hs {
		_ = h.stop()
	}
}

// runTestProcess is the main function of a test process.
func runTestProcess(role string) error {
	if role == "idle" {
		return runSleepingHosts()
	}
	a, b := startThread("CPU 0/KVM"), startThread("CPU 1/KVM")
	fmt.Println("ready")
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		took, err := runCommand(strings.Fields(lines.Text()), a, b)
		if err != nil {
			return err
		}
		fmt.Println(took)
	}
	return lines.Err()
}

// runSleepingHosts implements the role idle.
func runSleepingHosts() error {
	for range vmFiles {
		if _, err := unix.Eventfd(0, 0); err != nil {
			return err
		}
	}
	var all []chan func()
	for n := 0; threadCount() < vmThreads; n++ {
		all = append(all, startThread(fmt.Sprintf("CPU %d/KVM", n)))
	}
	fmt.Println("ready")
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		for _, wake := range all {
			wake <- func() {}
		}
		fmt.Println(time.Duration(0))
	}
	return lines.Err()
}

func runCommand(words []string, a, b chan func()) (time.Duration, error) {
	n, err := strconv.Atoi(words[len(words)-1])
	if err != nil {
		return 0, err
	}
	switch words[0] {
	case "pingpong":
		return pingPong(a, b, n)
	case "spin":
		return spinFor(a, time.Duration(n)*time.Millisecond), nil
	case "fail":
		return measureFailingReads(n)
	}
	return measureDirectReads(words[1], n)
}

func threadCount() int {
	list, err := os.ReadDir("/proc/self/task")
	if err != nil {
		return vmThreads
	}
	return len(list)
}

// startThread starts a thread on the machine's last CPU. It runs the functions that are
// sent to the channel.
func startThread(name string) chan func() {
	work, started := make(chan func()), make(chan bool)
	go func() {
		runtime.LockOSThread()
		text := append([]byte(name), 0)
		_ = unix.Prctl(unix.PR_SET_NAME, uintptr(unsafe.Pointer(&text[0])), 0, 0, 0)
		var cpus unix.CPUSet
		cpus.Set(runtime.NumCPU() - 1)
		_ = unix.SchedSetaffinity(0, &cpus)
		close(started)
		for f := range work {
			f()
		}
	}()
	<-started
	return work
}

// pingPong lets two threads send a byte back and forth n times, with two context
// switches each time. It returns the CPU time used.
func pingPong(a, b chan func(), n int) (time.Duration, error) {
	var to, fro [2]int
	if err := errors.Join(unix.Pipe(to[:]), unix.Pipe(fro[:])); err != nil {
		return 0, err
	}
	defer func() {
		for _, fd := range []int{to[0], to[1], fro[0], fro[1]} {
			_ = unix.Close(fd)
		}
	}()
	start := readClock(unix.CLOCK_PROCESS_CPUTIME_ID)
	done, other := make(chan bool), make(chan bool)
	relay := func(end chan bool, first, second uintptr, firstFD, secondFD int) func() {
		return func() {
			var buf [1]byte
			for range n {
				unix.RawSyscall(first, uintptr(firstFD), uintptr(unsafe.Pointer(&buf)), 1)
				unix.RawSyscall(second, uintptr(secondFD), uintptr(unsafe.Pointer(&buf)), 1)
			}
			close(end)
		}
	}
	a <- relay(done, unix.SYS_WRITE, unix.SYS_READ, to[1], fro[0])
	b <- relay(other, unix.SYS_READ, unix.SYS_WRITE, to[0], fro[1])
	<-done
	<-other
	return readClock(unix.CLOCK_PROCESS_CPUTIME_ID) - start, nil
}

// spinFor uses the CPU until d has elapsed.
func spinFor(a chan func(), d time.Duration) time.Duration {
	done := make(chan bool)
	a <- func() {
		for until := readClock(unix.CLOCK_MONOTONIC) + d; readClock(unix.CLOCK_MONOTONIC) < until; {
		}
		close(done)
	}
	<-done
	return d
}

// measureDirectReads reads n blocks of a file, bypassing the page cache.
func measureDirectReads(file string, n int) (time.Duration, error) {
	fd, err := unix.Open(file, unix.O_RDONLY|unix.O_DIRECT|unix.O_CLOEXEC, 0)
	if err != nil {
		return 0, fmt.Errorf("open %s: %w", file, err)
	}
	defer unix.Close(fd)
	block, err := unix.Mmap(-1, 0, blockSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return 0, err
	}
	defer func() { _ = unix.Munmap(block) }()
	start := readClock(unix.CLOCK_MONOTONIC)
	for i := range n {
		if _, err := unix.Pread(fd, block, int64(i%blocksInFile)*blockSize); err != nil {
			return 0, fmt.Errorf("read %s: %w", file, err)
		}
	}
	return readClock(unix.CLOCK_MONOTONIC) - start, nil
}
