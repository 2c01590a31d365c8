package managed

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestSharedMemoryIsFound(t *testing.T) {
	for flag, want := range map[int]bool{unix.MAP_PRIVATE: false, unix.MAP_SHARED: true} {
		memory, err := unix.Mmap(-1, 0, 32<<20, unix.PROT_READ|unix.PROT_WRITE, flag|unix.MAP_ANONYMOUS|unix.MAP_POPULATE)
		if err != nil {
			t.Fatal(err)
		}

		if hasSharedMemory(os.Getpid()) != want {
			t.Errorf("flag %#x: want %t", flag, want)
		}
		if err := unix.Munmap(memory); err != nil {
			t.Fatal(err)
		}
	}
}
