# A guest in one boot sector that stops its timer and halts, so that its emulation costs nothing. With BUSY it
# writes 4 KiB every three seconds, woken twice a second by the real-time clock.
	.code16
	cli
	xor %ax, %ax
	mov %ax, %ds
	mov $0x30, %al			# the timer fires once more
	out %al, $0x43
	out %al, $0x40
	out %al, $0x40
	.ifdef BUSY
	movl $0x7c00 + tick - .text, 0x70 * 4
	mov $0x2f0a, %ax		# register A: 2 Hz
	out %ax, $0x70
	mov $0x420b, %ax		# register B: periodic interrupts
	out %ax, $0x70
	sti
	.endif
next:	mov $6, %cx
sleep:	hlt
	loop sleep
	mov $0x4300, %ax		# extended write
	mov $0x80, %dl
	mov $0x7c00 + packet - .text, %si
	int $0x13
	jmp next

tick:	push %ax
	mov $0x0c, %al			# reading register C acknowledges it
	out %al, $0x70
	in $0x71, %al
	mov $0x20, %al
	out %al, $0xa0
	out %al, $0x20
	pop %ax
	iret

packet:	.word 16, 8, 0x8000, 0
	.quad 8

	.org 510
	.word 0xaa55
