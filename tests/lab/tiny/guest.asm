# A whole guest in one boot sector. Each second it prints its count on the serial port, as four
# hexadecimal digits. With BUSY it never lets its CPU rest.
	.code16
	xor %ax, %ax
	mov %ax, %ds
	xor %di, %di			# the count
	sti
second:	mov $18, %cx			# the BIOS's timer ticks 18 times a second
tick:	mov 0x46c, %bx			# where the BIOS counts them
wait:
	.ifndef BUSY
	hlt
	.endif
	cmp 0x46c, %bx
	je wait
	loop tick

	mov $0x3f8, %dx
	mov $4, %cx
digit:	rol $4, %di
	mov %di, %ax
	and $15, %al
	add $'0', %al
	cmp $'9', %al
	jbe print
	add $'A' - '9' - 1, %al
print:	out %al, %dx
	loop digit
	mov $'\n', %al
	out %al, %dx
	inc %di
	jmp second

	.org 510
	.word 0xaa55
