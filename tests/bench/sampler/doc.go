// Command sampler measures what package bpf costs and how accurate it is. It compares
// the sampler with other ways to get the same counters: files in /proc, libvirt's
// statistics of real QEMU domains, and a textbook BPF program that is attached to every
// context switch.
//
// The methods take turns in random order, so that other work on the machine affects all
// of them alike. A figure is the median over the rounds. All costs are CPU time, because
// elapsed time depends on what else runs.
//
// The command needs root, and removes everything that it creates. It prints the tables
// and, as the last line, one JSON object. With -doc it writes tests/bench/results/sampler.md.
package main
