# A guest in one boot sector. Several times a second it writes record N to sector N. A record has
# its number, and an ID that differs between boots. With BUSY the guest also dirties 16 MiB of
# memory, at a rate that is proportional to its CPU time.
	.code16
	.set record, 0x8000
	xor %ax, %ax
	mov %ax, %ds
	rdtsc
	mov %eax, record + 4
	xor %edi, %edi
	sti
next:
	.ifdef BUSY
	mov $2048, %bp
page:	add $4096, %edi
	and $0xfff000, %edi
	incl 0x1000000(%edi)		# QEMU's emulation does not check segment limits
	mov $20000, %cx
spin:	loop spin
	dec %bp
	jnz page
	.else
	hlt
	hlt
	hlt
	.endif
	incl 0x7c00 + sector - .text
	mov 0x7c00 + sector - .text, %eax
	mov %eax, record
	mov $0x4300, %ax		# extended write
	mov $0x80, %dl
	mov $0x7c00 + packet - .text, %si
	int $0x13
	jmp next

packet:	.word 16, 1, record, 0
sector:	.quad 0

	.org 510
	.word 0xaa55
