package proxmox

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/prometheus/procfs"
)

// loadFile stands for /proc/stat on all nodes. With the machine's, other tests would leave them no capacity.
func (n *Nodes) loadFile() string { return filepath.Join(n.cluster.dir, "stat") }

// startLoad keeps that file current until the cluster ends.
func (n *Nodes) startLoad() error {
	c := n.cluster

	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return err
	}

	machine, err := proc.Stat()
	if err != nil {
		return err
	}

	// The file is mounted, and so cannot be replaced. Its length never changes.
	file, err := os.OpenFile(n.loadFile(), os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}

	bootedAt := time.Unix(int64(machine.BootTime), 0)

	c.managing.Go(func() {
		defer file.Close()

		for ; c.ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			_, _ = file.WriteAt([]byte(formatLoad(bootedAt)), 0) // without it, no agent gets ready
		}
	})

	return nil
}

// formatLoad has CPUs that have been 5 % busy since the boot.
func formatLoad(bootedAt time.Time) string {
	const (
		line     = "cpu%s %012d 0 0 %012d 0 0 0 0 0 0\n"
		userTick = 10 * time.Millisecond
	)

	ticks := int(time.Since(bootedAt) / userTick)
	busy, idle := ticks/20, ticks-ticks/20

	var text strings.Builder

	fmt.Fprintf(&text, line, " ", busy*runtime.NumCPU(), idle*runtime.NumCPU())

	for cpu := range runtime.NumCPU() {
		fmt.Fprintf(&text, line, fmt.Sprint(cpu), busy, idle)
	}

	fmt.Fprintf(&text, "btime %d\n", bootedAt.Unix())

	return text.String()
}
