package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"headroom/tests/lab"
	"headroom/tests/lab/image"
	"headroom/tests/lab/tiny"
)

// pageChecker fills 16 MiB, and then keeps one counter in 128 pages. It prints a dot now and then, and X for each page
// with an old value.
const pageChecker = `
	.code16
base:	cli
	xor %ax, %ax
	mov %ax, %ds
	lgdt 0x7c00 + pointer - base
	mov $1, %eax
	mov %eax, %cr0
	ljmp $8, $0x7c00 + flat - base
	.code32
flat:	mov $16, %eax
	mov %eax, %ds
	mov %eax, %es
	mov $0x200000, %edi
	mov $0x400000, %ecx
	rep stosl
	mov %eax, %ebx
	mov $0x3f8, %dx
round:	mov $0x280000, %edi
	lea 1(%ebx), %esi
page:	cmp %ebx, (%edi)
	je same
	mov $'X', %al
	out %al, %dx
same:	mov %esi, (%edi)
	add $0x1000, %edi
	cmp $0x300000, %edi
	jne page
	inc %ebx
	test %bx, %bx
	jnz round
	mov $'.', %al
	out %al, %dx
	jmp round
	.align 8
table:	.quad 0, 0x00cf9b000000ffff, 0x00cf93000000ffff
pointer: .word 23
	.long 0x7c00 + table - base
	.org 510
	.word 0xaa55
`

const checkerConsole = "/var/log/libvirt/console/app.log"

// startChecker starts pageChecker on h0.
func (s storageSite) startChecker(emulator string) {
	disk := filepath.Join(image.Dir, fmt.Sprintf("checker-%d.img", os.Getpid()))
	if err := tiny.Assemble(s.t.Context(), pageChecker, disk, false); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = os.Remove(disk) })

	s.mustRun(1, "rm -f "+checkerConsole)
	s.mustRun(0, fmt.Sprintf(`rm -f %[3]s; virsh -q define /dev/stdin <<END
<domain type='qemu'><name>app</name><memory unit='MiB'>32</memory><os><type arch='x86_64' machine='pc'>hvm</type></os>
<devices><emulator>%[1]s</emulator><disk type='file'><driver type='raw'/><source file='%[2]s'/><target dev='vda'/></disk>
<serial type='file'><source path='%[3]s' append='on'/></serial></devices></domain>
END
start app; await 'grep -F . %[3]s'`, emulator, disk, checkerConsole))
	s.awaitMeasured(0)
}

// expectIntactMemory waits until pageChecker has checked its pages on a host.
func (s storageSite) expectIntactMemory(host int) {
	s.t.Helper()
	printed := s.mustRun(host, fmt.Sprintf("await 'grep -F . %[1]s'; cat %[1]s", checkerConsole))
	if lost := strings.Count(printed, "X"); lost > 0 {
		s.t.Errorf("%d of 128 pages have arrived with old contents", lost)
	}
}

// A slow link makes the copy take several passes, which the fault of QEMU before 9.0 needs.
//
//ci:disks
func TestEmulatedGuestKeepsItsMemoryOrStays(t *testing.T) {
	const migrateSlowly = "tc qdisc replace dev eth0 root tbf rate 50mbit burst 64k latency 50ms; move app h1"
	site := newStorageSite(t)

	site.runCase("the lab's emulator", func(s storageSite) {
		s.startChecker(lab.Emulator())
		s.mustRun(0, migrateSlowly)
		s.expectIntactMemory(1)
	})

	site.runCase("the packaged emulator", func(s storageSite) {
		s.startChecker("/usr/bin/qemu-system-x86_64")

		if _, err := s.tryScript(0, "qemu-system-x86_64 --version | grep 'emulator version [0-8]\\.'"); err != nil {
			s.mustRun(0, migrateSlowly)
		} else {
			s.mustRefuse(0, migrateSlowly, "would corrupt its memory in a live migration: shut it down and use --offline")
			s.mustRun(0, "virsh destroy app; await 'headroom migrate app h1 --offline --wait'")
			s.mustRun(1, "start app")
		}
		s.expectIntactMemory(1)
	})
}
