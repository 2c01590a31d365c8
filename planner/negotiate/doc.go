// Package negotiate is the protocol by which two hosts migrate a VM. It consists of
// two pure state machines: a [Source] for each VM that a host moves away, and one
// [Destination] for each host, which keeps the host's leases. Package
// agent/libvirt/mover feeds them with events and performs the effects that they return.
//
// # A migration
//
//	SOURCE                                        DESTINATION
//	reserving   --- Reserve --------------->
//	            <------------- Granted -----      leased
//	stamping    write the token into the VM's
//	            libvirt metadata
//	migrating   let libvirt copy the VM           incoming   the hook lets it in;
//	                                                         the copy stays paused
//	committing  --- Commit ---------------->      committed  resume the copy
//	            <----------------- Ack -----      owned      the VM runs here
//	idle
//
// The token is the attempt number, which counts a VM's migrations, and the ID of the
// lease. The destination acts on a copy only if the copy carries the token that the
// message names. When something fails, the source looks at its own VM, asks the
// destination for the copy's state (Status), and decides:
//
//	what the source finds                         it sends
//	the VM has left, the copy is complete         Commit
//	the VM runs here                              Abort
//	the VM is paused here, there is no copy       Abort, and it resumes the VM
//	the VM is paused here, the copy is complete   Commit, after it destroyed the VM here
//	the VM died here, the copy is paused          Abort, and an alarm (see "After a crash")
//	one of the two hosts does not answer          nothing: it asks again
//
// # Rules
//
//   - A host writes a decision to its journal before it acts on it or sends it.
//   - Only the source decides. The destination resumes its copy for a Commit and
//     destroys it for an Abort, and for nothing else.
//   - No VM is started, stopped or destroyed because of a time-out or a missing
//     message. A lease without a copy expires; a copy never does.
//   - Where facts are missing, both hosts wait and an [Alarm] calls an operator, who
//     can decide with an [Override].
//
// # States of the source
//
//	phase       journal     the VM
//	reserving   reserving   runs here
//	stamping    reserving   runs here
//	migrating   migrating   runs here until libvirt stops it for the last pages
//	deciding    migrating   runs here, is paused here, or has left
//	committing  committed   has left; the destination has not confirmed it yet
//	aborting    aborted     stays here; the destination has not confirmed it yet
//
// # States of the destination
//
//	state       the copy             ends when
//	leased      none                 the VM comes in, the lease expires, or Abort
//	incoming    arrives, or paused   Commit or Abort, or libvirt drops the copy
//	committed   is being resumed     it runs
//	owned       is this host's VM
//	aborting    is being destroyed   it is gone
//	released    none
//
// # After a crash
//
// [RecoverSource] and [RecoverDestination] continue from the journal. A source that
// had not recorded "migrating" gives the attempt up: the VM never stopped. From then
// on it looks at both hosts and decides as above. A source that had recorded
// "committed" sends Commit again, after it has made sure that nothing of the VM is
// left here. A destination resumes or destroys its copy only if the journal says
// "committed" or "aborting", and otherwise leaves it paused and waits.
//
// A paused copy may be older than the VM's disk: if libvirt loses the destination's
// last answer, it resumes the VM at the source. So a copy becomes the VM only if
// libvirt reported the migration as done, or if the source destroyed a paused VM in
// its favour. If the VM died at the source instead, it is started from its disk.
//
// # Guards
//
// A [Guard] keeps the VM from running on both hosts. With GuardPaused nothing runs at
// the destination before Commit, whatever dies. With GuardLock libvirt starts the copy
// itself, and the lock of the VM's disk refuses a second writer. That leaves one gap:
// if the destination dies after the copy ran and before the source knows it, the
// source's libvirt resumes a VM whose memory is older than its disk. Prefer
// GuardPaused, also where a lock works.
//
// # How to call the state machines
//
// Step(moment, event) returns the next state and the effects to perform. States are
// values, and Step never changes its receiver. Time and randomness come in as a
// [Moment].
//
//   - One goroutine owns a state and steps it with one event at a time.
//   - Perform the effects in order. A Persist effect is always the first; it must be
//     durable before the next effect starts. If it fails, drop the new state and all
//     effects, and step the old state with [PersistFailed].
//   - Answer the other effects with the event that their documentation names, in any
//     later step. An effect may be asked for twice.
//   - [Send] sends once and may fail. Whatever matters is sent again by a timer.
//   - [SetTimer] replaces the timer of the same kind and VM.
//
// The states are in source*.go and destination*.go, events, effects and messages in files
// of their names. testdata has whole migrations, step by step. tests/protocol/model has the protocol
// as a table and searches all interleavings of events for a mistake.
//
// The package must not import anything of headroom but package planner, for its IDs.
package negotiate
