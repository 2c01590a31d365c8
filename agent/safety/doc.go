// Package safety decides whether a guest can run on another host. Drivers report facts, and this package judges
// them in the same way on every platform.
//
//	subject    the source records    the destination checks
//	CPU        Processor.ClaimFlags  Processor.CheckClaim
//	networks   ClaimNetwork          CheckNetwork
//	files      ClaimFile             CheckFile
//	space      ClaimSpace            CheckFit, Ledger.Reserve
//	settings   Schema.Classify
//	findings   ClaimFinding          acceptance.Findings.CheckNeed
//	run state  StateTable.Check
//	backups    Protection.Apply
//	replicas   Protection.CheckReplicaOn
//
// A fact that cannot be read refuses the migration. The one exception is ErrUnchecked. Package safetytest has
// the cases that every driver must pass.
//
// It must not import a driver or a hypervisor.
package safety
