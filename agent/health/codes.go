package health

import (
	"cmp"
	"maps"
	"slices"

	"headroom/agent/api"
)

// Code is the stable name of a kind of problem.
type Code string

// The codes. The troubleshooting guide explains each.
const (
	Alarm               Code = "alarm"
	VMRunsTwice         Code = "vm_runs_twice"
	DiskWrittenTwice    Code = "disk_written_twice"
	MigrationStuck      Code = "migration_stuck"
	HostUnreachable     Code = "host_unreachable"
	HostNotWaking       Code = "host_not_waking"
	ConnectionFailed    Code = "connection_failed"
	HostLockedOut       Code = "host_locked_out"
	IDConflict          Code = "id_conflict"
	CertificateExpired  Code = "certificate_expired"
	JournalDamaged      Code = "journal_damaged"
	DataDiskFull        Code = "data_disk_full"
	HostDegraded        Code = "host_degraded"
	Contention          Code = "contention"
	StorageHung         Code = "storage_hung"
	VMHung              Code = "vm_hung"
	VMDied              Code = "vm_died"
	GuestsLeftOff       Code = "guests_left_off"
	StorageSlow         Code = "shared_storage_slow"
	DiskAdvice          Code = "disk_migration_advised"
	OvercommitTooLow    Code = "memory_overcommit_too_low"
	MemoryLow           Code = "memory_low"
	FailoverLost        Code = "n_plus_1_lost"
	StorageFull         Code = "storage_full"
	StorageFilling      Code = "storage_filling"
	SpaceLow            Code = "storage_space_low"
	SharedSpaceLow      Code = "shared_storage_space_low"
	MetadataLow         Code = "thin_metadata_low"
	RunwayShort         Code = "runway_short"
	RunwayUnknown       Code = "runway_unknown"
	CephDegraded        Code = "ceph_degraded"
	BackupLost          Code = "backup_lost"
	ReplicationBroken   Code = "replication_broken"
	RuleBroken          Code = "rule_broken"
	RuleUnmatched       Code = "rule_unmatched"
	PoolHidden          Code = "pool_hidden"
	PoolUnread          Code = "pool_unread"
	TokenExpiring       Code = "token_expiring"
	DrainStuck          Code = "drain_stuck"
	ApprovalWaiting     Code = "approval_waiting"
	HostUnstable        Code = "host_unstable"
	HostReplaced        Code = "host_replaced"
	ClockSkew           Code = "clock_skew"
	SettingsDiffer      Code = "settings_differ"
	CertificateExpiring Code = "certificate_expiring"
	CertificateDamaged  Code = "certificate_damaged"
	HistoryDamaged      Code = "history_damaged"
	SamplerLimit        Code = "sampler_limit"
	NotificationFailed  Code = "notification_failed"
	AdviceWaiting       Code = "advice_waiting"
	HACannotRecover     Code = "ha_cannot_recover"
	VMTiedToHost        Code = "vm_tied_to_host"
	HostInMaintenance   Code = "host_in_maintenance"
	GuestsUnmeasured    Code = Code(api.CauseGuestsUnmeasured)
	PoolUnmeasured      Code = Code(api.CauseStorageUnmeasured)
	PlanningSuspended   Code = Code(api.CausePlanningSuspended)
	HostLate            Code = "host_late"
	ModeLowered         Code = "mode_lowered"
	PrivilegeLost       Code = "privilege_lost"
	MigrationsBlocked   Code = "migrations_blocked"
	SerfKeyMissing      Code = "serf_key_missing"
	EarlierRelease      Code = Code(api.CauseEarlierRelease)
)

// kind is what all problems with one code share.
type kind struct {
	severity api.Severity
	// A problem begins once it has lasted for beginDelay further checks, and ends once it has been absent for endDelay further checks.
	beginDelay, endDelay int
	// window is the number of checks, at most 63, within which the findings count towards beginDelay; 0: they must be consecutive.
	window int
	// mayRecur says that a problem which returns soon after its end is then kept open across such gaps.
	mayRecur     bool
	disablesHost bool
	// waitsForMaintenance keeps it from beginning during a rolling maintenance. That stops at each new warning,
	// also if its own reboot or upgrade has caused it. The verdict is unknown meanwhile.
	waitsForMaintenance bool
	// remedy may contain {host}, {id} and {subject}.
	remedy string
}

var kinds = map[Code]kind{
	Alarm: {severity: api.SeverityCritical,
		remedy: "do what the alarm says, then run `headroom health --acknowledge --subject {subject}` on {host}"},
	VMRunsTwice: {severity: api.SeverityCritical, beginDelay: 2, endDelay: 1,
		remedy: "power off all but one copy at once, then check its file systems; if they are different VMs, give one a new UUID"},
	DiskWrittenTwice: {severity: api.SeverityCritical, beginDelay: 2, endDelay: 1,
		remedy: "power off one of them at once, then check the disk's file systems; if they are meant to share it, mark it <shareable/>"},
	MigrationStuck: {severity: api.SeverityCritical, beginDelay: 2,
		remedy: "run `headroom orphans` on {host}, and follow its advice"},
	HostUnreachable: {severity: api.SeverityCritical, beginDelay: 4, endDelay: 1, window: 10,
		remedy: "if the host runs, " + agentRemedy + "; if it has failed, " + stateRemedy + "; " + revokeRemedy},
	HostNotWaking: {severity: api.SeverityCritical, beginDelay: 1, endDelay: 1,
		remedy: "power {host} on by hand"},
	ConnectionFailed: {severity: api.SeverityCritical, beginDelay: 2, endDelay: 1,
		remedy: "open that TCP port between the hosts, then run `headroom doctor` on {host}"},
	HostLockedOut: {severity: api.SeverityCritical, beginDelay: 2, disablesHost: true,
		remedy: "unless it was revoked on purpose, run `headroom invite` on the machine with the CA, and `headroom join` on {host}"},
	IDConflict: {severity: api.SeverityCritical, disablesHost: true,
		remedy: "if {host} is a clone, stop its agent, delete its /etc/machine-id, /var/lib/dbus/machine-id and /var/lib/headroom, " +
			"run `systemd-machine-id-setup`, and let it join again; otherwise run `systemctl restart headroom` on it"},
	CertificateExpired: {severity: api.SeverityCritical, disablesHost: true,
		remedy: "check the clock of {host}, and run `headroom renew` on the machine with the CA"},
	JournalDamaged: {severity: api.SeverityCritical, disablesHost: true,
		remedy: "pause the cluster, and resolve what `headroom orphans` lists on each host. Then stop the agent of {host}, " +
			"rename its directory journal to journal.damaged, start it, and resume. See 'The journal is damaged' in the troubleshooting guide"},
	DataDiskFull: {severity: api.SeverityCritical, endDelay: 1, mayRecur: true, disablesHost: true,
		remedy: "to find large files, run `du -xah | sort -h | tail -20` in that directory on {host}, with --inodes for du if those are lacking. " +
			"Delete nothing in agent.data_dir; the agent resumes by itself"},
	StorageHung: {severity: api.SeverityCritical, endDelay: 1,
		remedy: "check the storage and its network, for Ceph with `ceph health detail`; do not restart or migrate these VMs: they resume when it answers"},
	VMHung: {severity: api.SeverityCritical, endDelay: 1,
		remedy: "check the storage of the VM's disks, its free space, and `journalctl -k` on {host}; once it works, resume the VM if it is paused"},
	VMDied: {severity: api.SeverityWarning,
		remedy: "find the cause with `journalctl -k` and in the VM's log on {host}; if memory ran out, free some before you start the VM again; " +
			"then run `headroom health --acknowledge --subject {subject}` there"},
	GuestsLeftOff: {severity: api.SeverityWarning, beginDelay: 10, endDelay: 1, waitsForMaintenance: true,
		remedy: "start them on {host}, unless they run on another host; " +
			"if they are to stay off, run `headroom health --acknowledge --subject guests_left_off`"},
	HostDegraded: {severity: api.SeverityWarning, beginDelay: 4, endDelay: 1, window: 20, mayRecur: true,
		remedy: "run `headroom doctor` on {host}"},
	GuestsUnmeasured: {severity: api.SeverityWarning, beginDelay: 4, endDelay: 1, mayRecur: true, waitsForMaintenance: true,
		remedy: "check whether these guests and their storage respond, and run `headroom doctor` on {host}"},
	PoolUnmeasured: {severity: api.SeverityWarning, beginDelay: 4, endDelay: 2, mayRecur: true, waitsForMaintenance: true,
		remedy: "check the storage and its network on {host}; if it is not used there, disable it for that host"},
	PlanningSuspended: {severity: api.SeverityWarning, beginDelay: 5, endDelay: 4, window: 10, mayRecur: true, waitsForMaintenance: true,
		remedy: "run `headroom status` and `headroom doctor` on {host}, and check its load, its network, and whether an agent keeps restarting"},
	HostLate: {severity: api.SeverityWarning, beginDelay: 6, endDelay: 4, window: 10, mayRecur: true, waitsForMaintenance: true,
		remedy: "check the load, the memory and the network of {host}, and run `headroom doctor` there"},
	ModeLowered: {severity: api.SeverityWarning, beginDelay: 4, endDelay: 1, mayRecur: true, waitsForMaintenance: true,
		remedy: "remove that cause, or run `headroom mode advise` if it is intended"},
	PrivilegeLost: {severity: api.SeverityWarning, beginDelay: 1, endDelay: 1, waitsForMaintenance: true,
		remedy: "grant it again; if it was revoked on purpose, run `systemctl restart headroom` on {host}"},
	MigrationsBlocked: {severity: api.SeverityWarning, beginDelay: 4, endDelay: 1, waitsForMaintenance: true,
		remedy: "run `headroom doctor` on {host}"},
	SerfKeyMissing: {severity: api.SeverityWarning, waitsForMaintenance: true,
		remedy: "as root on {host}, run `head -c 32 /dev/urandom | base64 | install -o headroom -m 600 /dev/stdin /etc/headroom/serf.key`, " +
			"set serf.key_file to that file or remove serf.listen, and run `systemctl restart headroom`"},
	Contention: {severity: api.SeverityWarning, beginDelay: 10, endDelay: 15, window: 60, mayRecur: true,
		remedy: "run `headroom plan` on {host}: it says which VM should leave, or why none can"},
	StorageSlow: {severity: api.SeverityWarning, beginDelay: 6, endDelay: 15, window: 60, mayRecur: true,
		remedy: "`headroom explain VM --at now` says whether a consumer is the cause: limit its I/O then, and otherwise check the storage"},
	DiskAdvice: {severity: api.SeverityInfo, beginDelay: 2, endDelay: 2,
		remedy: "`headroom plan` shows the step; `headroom approve VM` on {host} starts it, and copies the disks"},
	OvercommitTooLow: {severity: api.SeverityWarning, beginDelay: 1, endDelay: 4, mayRecur: true,
		remedy: "if `headroom status` there shows enough available memory, set that value on all hosts, and run `systemctl restart headroom`"},
	MemoryLow: {severity: api.SeverityWarning, beginDelay: 2, endDelay: 10, window: 10, mayRecur: true,
		remedy: "run `headroom plan` to see whether a VM can leave {host}; otherwise stop or shrink a VM or another process there"},
	// N+1 is calculated once in ten checks. Two results must agree, because one may catch a passing state.
	FailoverLost: {severity: api.SeverityWarning, beginDelay: 12, endDelay: 4, mayRecur: true,
		remedy: "run `headroom capacity`: it names the VMs and what they lack; if a few migrations restore N+1, `headroom plan` has them"},
	StorageFull: {severity: api.SeverityCritical, endDelay: 2,
		remedy: "VMs cannot write: extend the storage, raise its quota, or delete unused images, snapshots or backups; then resume paused VMs"},
	StorageFilling: {severity: api.SeverityCritical, endDelay: 10, mayRecur: true,
		remedy: "stop what is writing, such as a log or a backup, or extend the storage now: VMs cannot write once it is full"},
	SpaceLow: {severity: api.SeverityWarning, endDelay: 6, mayRecur: true,
		remedy: "extend the pool, delete unused images, snapshots or backups, or run `headroom plan` on {host} to see whether a VM can leave"},
	SharedSpaceLow: {severity: api.SeverityWarning, beginDelay: 2, endDelay: 6, mayRecur: true,
		remedy: "no migration helps: extend the storage, delete unused images, snapshots or backups, or move disks to another storage"},
	MetadataLow: {severity: api.SeverityWarning, endDelay: 6, mayRecur: true,
		remedy: "delete snapshots, or find the pool with `lvs` on {host} and run `lvextend --poolmetadatasize +1G VG/POOL`"},
	RunwayShort: {severity: api.SeverityInfo, beginDelay: 2, endDelay: 30,
		remedy: "run `headroom capacity`: it says what to add, and its flags try other changes"},
	RunwayUnknown: {severity: api.SeverityInfo, beginDelay: 2, endDelay: 30,
		remedy: "remove that cause; after a time limit, run `headroom capacity` on a less busy host, " +
			"or check a given growth with `headroom capacity --growth 20`"},
	// Ceph is asked once in two checks. Two results must agree, because placement groups are inactive while they peer.
	CephDegraded: {severity: api.SeverityWarning, beginDelay: 4, endDelay: 1,
		remedy: "run `ceph health detail`, and take no other Ceph host offline until it has recovered"},
	BackupLost: {severity: api.SeverityWarning, endDelay: 2,
		remedy: "migrate the guest back, or let a backup job cover it on {host}; if it needs no backup, remove it from that job"},
	ReplicationBroken: {severity: api.SeverityWarning, beginDelay: 1, endDelay: 2,
		remedy: "run `pvesr status` on {host}, and repair, enable or delete the job; until it succeeds, its replica does not count for N+1"},
	RuleBroken: {severity: api.SeverityWarning, beginDelay: 8, endDelay: 1,
		remedy: "see `headroom rules`, then migrate the VM or change the rule"},
	RuleUnmatched: {severity: api.SeverityWarning, beginDelay: 20, endDelay: 1,
		remedy: "if that guest was renamed, give the rule its new name; if it was deleted, remove the rule. See `headroom rules`"},
	PoolHidden: {severity: api.SeverityWarning, beginDelay: 1, endDelay: 1,
		remedy: "run `pveum role modify HeadroomRead --append 1 --privs Pool.Audit`, and look for NoAccess on the pool in `pveum acl list`"},
	TokenExpiring: {severity: api.SeverityWarning, beginDelay: 1, endDelay: 1, waitsForMaintenance: true,
		remedy: "replace it: delete the file of the token on {host}, and run `headroom install` for that host"},
	PoolUnread: {severity: api.SeverityWarning, beginDelay: 1, endDelay: 1, waitsForMaintenance: true,
		remedy: "run `pveum role modify HeadroomRead --append 1 --privs Pool.Audit`"},
	DrainStuck: {severity: api.SeverityWarning, beginDelay: 10, endDelay: 1,
		remedy: "run `headroom drain --dry-run` on {host}: it says why each guest stays"},
	ApprovalWaiting: {severity: api.SeverityWarning, beginDelay: 1, endDelay: 2,
		remedy: "run `headroom approve VM` or `headroom reject VM`"},
	HostUnstable: {severity: api.SeverityWarning,
		remedy: "find the cause with `journalctl -b -1` on {host}, then run `headroom uncordon` there"},
	HostReplaced: {severity: api.SeverityWarning, beginDelay: 1, endDelay: 1,
		remedy: "run `headroom revoke {id}` on the machine with the CA"},
	ClockSkew: {severity: api.SeverityWarning, beginDelay: 1, endDelay: 1,
		remedy: "synchronise the clocks of both hosts, for example with `timedatectl set-ntp true`"},
	SettingsDiffer: {severity: api.SeverityWarning, beginDelay: 4, endDelay: 1,
		remedy: "use one value on all hosts: run `headroom mode MODE`, or edit the setting and run `systemctl restart headroom`"},
	EarlierRelease: {severity: api.SeverityWarning, beginDelay: 1, endDelay: 1, remedy: api.UpgradeRemedy},
	CertificateExpiring: {severity: api.SeverityWarning,
		remedy: "run `headroom renew` on the machine with the CA, and enable headroom-renew@USER.timer there"},
	CertificateDamaged: {severity: api.SeverityWarning,
		remedy: "run `headroom renew --within 8760h` on the machine with the CA"},
	HistoryDamaged: {severity: api.SeverityWarning,
		remedy: "check the disk of {host}, delete that directory, and run `systemctl restart headroom`"},
	SamplerLimit: {severity: api.SeverityWarning, endDelay: 1,
		remedy: "raise sampling.max_vms on {host}, and restart its agent"},
	NotificationFailed: {severity: api.SeverityWarning, beginDelay: 2,
		remedy: "check the target, and its URL in events.notify_url_file on {host}; then run `headroom health --test-notification`"},
	AdviceWaiting: {severity: api.SeverityInfo, beginDelay: 2, endDelay: 10,
		remedy: "see `headroom plan --cluster`, and run `headroom approve VM` if you agree"},
	HACannotRecover: {severity: api.SeverityWarning, beginDelay: 12, endDelay: 1, waitsForMaintenance: true,
		remedy: "`headroom doctor VM` on {host} says what to change; if a guest is to stay there, give it a strict HA rule for that node"},
	VMTiedToHost: {severity: api.SeverityInfo, beginDelay: 12, endDelay: 1,
		remedy: "none if that is intended; `headroom capacity` names the VMs"},
	HostInMaintenance: {severity: api.SeverityInfo, beginDelay: 4, endDelay: 1,
		remedy: "when {host} is back, run `headroom undrain` on it"},
}

// unknownKind stands for the codes of a later release.
var unknownKind = kind{severity: api.SeverityWarning, remedy: "run `headroom health` on the host with the latest release"}

func (c Code) findKind() kind { return cmp.Or(kinds[c], unknownKind) }

// Severity returns that of all problems with this code.
func (c Code) Severity() api.Severity { return c.findKind().severity }

// ListCodes returns all codes in alphabetical order.
func ListCodes() []Code { return slices.Sorted(maps.Keys(kinds)) }
