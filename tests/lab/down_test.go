package lab_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"headroom/tests/lab"
)

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// findTraces lists everything on this machine that belongs to a lab: mounts, folders,
// cgroups and processes with its name, and whatever keeps one of the given namespaces
// alive.
func findTraces(t *testing.T, name string, namespaces []string) []string {
	t.Helper()
	var found []string
	for _, dir := range []string{"/run/headroom-lab/", "/var/lib/headroom-lab/"} {
		if exists(dir + name) {
			found = append(found, dir+name)
		}
	}
	groups, _ := filepath.Glob("/sys/fs/cgroup/*/headroom-lab/" + name)
	more, _ := filepath.Glob("/sys/fs/cgroup/headroom-lab/" + name)
	found = append(found, append(groups, more...)...)
	for _, pattern := range []string{"/proc/[0-9]*/ns/*", "/proc/[0-9]*/task/*/ns/*", "/proc/[0-9]*/fd/*"} {
		links, _ := filepath.Glob(pattern)
		for _, link := range links {
			if target, err := os.Readlink(link); err == nil && slices.Contains(namespaces, target) {
				found = append(found, link+" -> "+target)
			}
		}
	}
	files, _ := filepath.Glob("/proc/[0-9]*/mountinfo")
	for _, f := range files {
		text, _ := os.ReadFile(f)
		for line := range strings.Lines(string(text)) {
			hit := strings.Contains(line, "/headroom-lab/"+name)
			for _, ns := range namespaces {
				hit = hit || strings.Contains(line, ns)
			}
			if hit {
				found = append(found, f+": "+strings.TrimSpace(line))
			}
		}
	}
	lines, _ := filepath.Glob("/proc/[0-9]*/cgroup")
	for _, f := range lines {
		if text, _ := os.ReadFile(f); strings.Contains(string(text), "/headroom-lab/"+name+"/") {
			found = append(found, f)
		}
	}
	return found
}

// waitUntilRemoved waits until findTraces finds nothing. The kernel removes processes and
// namespaces in the background.
func waitUntilRemoved(t *testing.T, name string, namespaces []string) {
	t.Helper()
	var left []string
	defer func() {
		if len(left) > 0 {
			t.Logf("left:\n%s", strings.Join(left, "\n"))
		}
	}()
	waitFor(t, "nothing is left of "+name, 10*time.Second, func() bool {
		left = findTraces(t, name, namespaces)
		return len(left) == 0
	})
}

// listLinks lists the network links of the machine.
func listLinks(t *testing.T) []string {
	t.Helper()
	entries, err := os.ReadDir("/sys/class/net")
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// namespacesOf returns the namespaces of a lab, like "net:[4026531840]". It keeps them open
// until the test ends, or the kernel would give their numbers to new ones of other programs.
// findTraces does not see that, because these files are known by their paths.
func namespacesOf(t *testing.T, name string) []string {
	t.Helper()
	pins, _ := filepath.Glob("/run/headroom-lab/" + name + "/ns/*")
	var ids []string
	for _, pin := range pins {
		f, err := os.Open(pin)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.Close() })
		var st unix.Stat_t
		if err := unix.Stat(pin, &st); err != nil {
			t.Fatal(err)
		}
		kind := strings.TrimPrefix(filepath.Ext(pin), ".")
		ids = append(ids, fmt.Sprintf("%s:[%d]", kind, st.Ino))
	}
	return ids
}

// listProcesses returns the process IDs of a lab.
func listProcesses(t *testing.T, l *lab.Lab) []int {
	t.Helper()
	var pids []int
	for _, h := range l.Hosts() {
		for _, dir := range []string{h.SystemCgroup(), h.MachineCgroup()} {
			text, err := os.ReadFile(filepath.Join(dir, "cgroup.procs"))
			if err != nil {
				t.Fatal(err)
			}
			for _, w := range strings.Fields(string(text)) {
				pid, _ := strconv.Atoi(w)
				pids = append(pids, pid)
			}
		}
	}
	return pids
}

func TestDownLeavesNothing(t *testing.T) {
	requireLab(t)
	for _, c := range []struct {
		name   string
		damage func(t *testing.T, l *lab.Lab)
	}{
		{"intact", func(*testing.T, *lab.Lab) {}},
		{"all-killed", func(t *testing.T, l *lab.Lab) {
			pids := listProcesses(t, l)
			if len(pids) < 3 { // two libvirtd and a QEMU
				t.Fatalf("the lab has only the processes %v", pids)
			}
			for _, pid := range pids {
				unix.Kill(pid, unix.SIGKILL)
			}
		}},
		{"state-lost", func(t *testing.T, l *lab.Lab) {
			if err := os.Remove("/run/headroom-lab/" + l.Name() + "/lab.json"); err != nil {
				t.Fatal(err)
			}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			name, before := labName(c.name), listLinks(t)
			l := startLab(t, lab.Options{Name: name, Hosts: 2, Rate: 1e8})
			createVM(t, l, l.Host(1), "a", "constant:0.05")
			ids := namespacesOf(t, name)
			if len(ids) != 7 { // three for each host, and that of the switch
				t.Fatalf("the lab has namespaces %v, want 7", ids)
			}
			if len(findTraces(t, name, ids)) == 0 {
				t.Fatal("findTraces finds nothing of a running lab")
			}
			c.damage(t, l)
			begun := time.Now()
			for range 2 { // the second call finds nothing, which is no error
				if err := lab.Down(t.Context(), name); err != nil {
					t.Fatal(err)
				}
			}
			t.Logf("down: %.2f s", time.Since(begun).Seconds())
			waitUntilRemoved(t, name, ids)
			if after := listLinks(t); !slices.Equal(before, after) {
				t.Errorf("the machine's links were %v and are %v", before, after)
			}
			if _, err := lab.Attach(name); !errors.Is(err, lab.ErrNotFound) {
				t.Errorf("Attach to a removed lab: %v, want ErrNotFound", err)
			}
		})
	}
}

// TestDownAfterUpWasKilled kills Up at several moments.
func TestDownAfterUpWasKilled(t *testing.T) {
	requireLab(t)
	for i, delay := range []time.Duration{20 * time.Millisecond, 60 * time.Millisecond, 150 * time.Millisecond, 400 * time.Millisecond, -1} {
		name := labName(fmt.Sprintf("half%d", i))
		cmd := exec.Command(os.Args[0])
		cmd.Env = append(os.Environ(), childUp+"="+name)
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		waitFor(t, "the lab's folder", 10*time.Second, func() bool { return exists("/run/headroom-lab/" + name) })
		if delay < 0 {
			bufio.NewReader(out).ReadString('\n')
		} else {
			time.Sleep(delay) // any moment will do
		}
		cmd.Process.Kill()
		cmd.Wait()
		var ids []string
		if exists("/run/headroom-lab/" + name + "/ns") {
			ids = namespacesOf(t, name)
		}
		if err := lab.Down(t.Context(), name); err != nil {
			t.Fatal(err)
		}
		waitUntilRemoved(t, name, ids)
	}
}

func TestTwoLabsAtOnce(t *testing.T) {
	requireLab(t)
	labs := make([]*lab.Lab, 2)
	var wg sync.WaitGroup
	for i := range labs {
		wg.Go(func() {
			l, err := lab.Up(t.Context(), lab.Options{Name: labName(fmt.Sprint("two", i)), Hosts: 2, Rate: 1e8})
			if err != nil {
				t.Error(err)
				return
			}
			labs[i] = l
			if _, err := l.CreateVM(t.Context(), l.Host(0), lab.VMOptions{Name: "same", Demand: "constant:0.1"}); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	for _, l := range labs {
		if l != nil {
			defer l.Down(context.Background())
		}
	}
	if t.Failed() {
		return
	}
	// The namespaces of this lab start with copies of the mounts of the others.
	startLab(t, lab.Options{Name: labName("three"), Hosts: 1, Rate: 1e8})
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	if out, err := labs[0].Host(0).Exec(ctx, "virsh", "-c", labs[1].Host(0).URI(), "list"); err == nil {
		t.Errorf("a host of one lab can reach the other lab:\n%s", out)
	}
	ids := namespacesOf(t, labs[0].Name())
	if err := labs[0].Down(t.Context()); err != nil {
		t.Fatal(err)
	}
	waitUntilRemoved(t, labs[0].Name(), ids)
	p := readProgress(t, labs[1], "same")
	waitElapsed(t, labs[1], "same", p.Elapsed+2*time.Second)
}

func TestUpRefuses(t *testing.T) {
	requireLab(t)
	for _, o := range []lab.Options{{Name: "../x", Hosts: 1}, {Name: labName("none")},
		{Name: labName("many"), Hosts: lab.MaxHosts + 1}, {Name: labName("neg"), Hosts: 1, Quota: -1}} {
		if _, err := lab.Up(t.Context(), o); err == nil {
			t.Errorf("Up(%+v) succeeded", o)
		}
		if found := findTraces(t, o.Name, nil); len(found) > 0 {
			t.Errorf("Up(%+v) left %v", o, found)
		}
	}
	l := startLab(t, lab.Options{Name: labName("once"), Hosts: 1, Rate: 1e8})
	if _, err := lab.Up(t.Context(), lab.Options{Name: l.Name(), Hosts: 1, Rate: 1e8}); !errors.Is(err, lab.ErrExists) {
		t.Errorf("a second Up: %v, want ErrExists", err)
	}
	if _, err := l.Host(0).Exec(t.Context(), "true"); err != nil {
		t.Errorf("the failed Up damaged the existing lab: %v", err)
	}
	if _, err := l.CreateVM(t.Context(), l.Host(0), lab.VMOptions{Name: "a", Demand: "constant:x"}); err == nil {
		t.Error("a VM with an invalid script was created")
	}
	if _, err := l.VM("a"); !errors.Is(err, lab.ErrNotFound) || errors.Is(err, fs.ErrExist) {
		t.Errorf("the VM that was not created: %v, want ErrNotFound", err)
	}
}
