package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"headroom/tests/lab/image"
	"headroom/tests/lab/tiny"
)

// rewriterSource fills 28 MiB of its memory, and then keeps rewriting 32 KiB of its disk.
const rewriterSource = `
	.code16
base:	xor %ax, %ax
	mov %ax, %ds
	cli
	lgdt 0x7c00 + pointer - base
	mov $1, %eax
	mov %eax, %cr0
	mov $8, %bx
	mov %bx, %es
	xor %eax, %eax
	mov %eax, %cr0
	mov %ax, %es
	mov $0x200000, %edi
	mov $0x700000, %ecx
	dec %eax
	cld
	addr32 rep stosl
	sti
next:	incw 0x8000
	movw $64, 0x7c00 + packet + 2 - base
	mov $0x4300, %ax
	mov $0x80, %dl
	mov $0x7c00 + packet - base, %si
	int $0x13
	jmp next
	.align 8
packet:	.word 16, 64, 0x8000, 0
	.quad 0x8000
table:	.quad 0, 0x00cf93000000ffff
pointer: .word 15
	.long 0x7c00 + table - base
	.org 510
	.word 0xaa55
`

// appenderSource writes one sector to each new cluster of 64 KiB from 1 GiB on, 50 times a second, like a growing log.
const appenderSource = `
	.code16
base:	xor %ax, %ax
	mov %ax, %ds
	mov %ax, %es
	mov $0x8000, %di
	mov $512, %cx
	mov $0x5a, %al
	cld
	rep stosb
	mov $0x36, %al
	out %al, $0x43
	mov $23864, %ax
	out %al, $0x40
	mov %ah, %al
	out %al, $0x40
	sti
next:	hlt
	movw $1, 0x7c00 + packet + 2 - base
	mov $0x4300, %ax
	mov $0x80, %dl
	mov $0x7c00 + packet - base, %si
	int $0x13
	jc next
	addl $128, 0x7c00 + sector - base
	jmp next
	.align 8
packet:	.word 16, 1, 0x8000, 0
sector:	.quad 0x200000
	.org 510
	.word 0xaa55
`

// assembleGuest returns the path of a raw image, which all hosts can read.
func assembleGuest(t *testing.T, source string) string {
	t.Helper()

	path := filepath.Join(image.Dir, fmt.Sprintf("writer-%d.img", os.Getpid()))
	if err := tiny.Assemble(t.Context(), source, path, false); err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { _ = os.Remove(path) }) // it only takes space

	return path
}

// startWriter boots the VM app from the file app.img, with these attributes of its driver, and waits until it writes.
func (s storageSite) startWriter(driver string) {
	const script = `virsh -q define /dev/stdin <<END
<domain type='qemu'><name>app</name><memory unit='MiB'>32</memory><os><type arch='x86_64' machine='pc'>hvm</type></os>
<devices><emulator>$emulator</emulator>
<disk type='file'><driver %s cache='none'/><source file='$PWD/app.img'/><target dev='vda'/></disk>
</devices></domain>
END
start app; await 'virsh domblkstat app vda | grep "wr_req [1-9][0-9]"'`

	s.t.Helper()
	s.mustRun(0, fmt.Sprintf(script, driver))
	s.awaitMeasured(0)
}
