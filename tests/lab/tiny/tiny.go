// Package tiny builds a guest of one boot sector, which counts seconds on its serial port. It boots at
// once and has nearly no memory to copy. Its count continues after a live migration, and starts from zero
// after a restart. Begin at Build.
package tiny

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
)

//go:embed guest.asm
var source string

// DiskBytes is the size of the guest's disk.
const DiskBytes = 1 << 20

// Build writes the guest's disk as a raw image. A busy guest uses a whole CPU. It needs binutils.
func Build(ctx context.Context, path string, isBusy bool) error {
	return Assemble(ctx, source, path, isBusy)
}

// Assemble is Build for the source of another boot sector. isBusy defines the symbol BUSY.
func Assemble(ctx context.Context, source, path string, isBusy bool) error {
	assemble := exec.CommandContext(ctx, "as", "-o", path)
	if assemble.Stdin = strings.NewReader(source); isBusy {
		assemble.Args = append(assemble.Args, "--defsym", "BUSY=1")
	}
	for _, cmd := range []*exec.Cmd{assemble, exec.CommandContext(ctx, "objcopy", "-O", "binary", "-j", ".text", path)} {
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("build the tiny guest: %w: %s", err, out)
		}
	}
	return os.Truncate(path, DiskBytes)
}

// ReadCounts returns the counts in what the guest has printed.
func ReadCounts(console string) []int {
	var counts []int
	for line := range strings.FieldsSeq(console) {
		if n, err := strconv.ParseUint(line, 16, 16); err == nil && len(line) == 4 {
			counts = append(counts, int(n))
		}
	}
	return counts
}
