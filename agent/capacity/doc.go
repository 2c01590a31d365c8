// Package capacity answers what the cluster can take and survive. It gathers the hosts' reports, and lets package
// packing decide. The files are named after their subjects:
//
//	survey*         collect and keep the reports, and ask hosts whether they have the processor and the disks of a VM
//	failover_*      N+1 for hosts and zones, its remedy, and how many more VMs fit
//	runway*         the date at which growth exhausts the cluster; README.md has the rules
//	placement_*     the hosts on which new VMs should start
//	reservations_*  capacity that this host keeps for operators, new VMs, and the drains of other hosts
//	zones_*         VMs that share a zone despite their anti-affinity
//
// The package starts no VM itself. Open builds its parts; begin at [Surveyor.UpdateSurvey].
package capacity
