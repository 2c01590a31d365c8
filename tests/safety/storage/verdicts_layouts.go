package storage

import "headroom/tests/e2e/cephsite"

// The site has four hosts with one OSD each. The last also has the monitor, the manager, the client and a VM.
const (
	verdictHosts = 4
	// The verdict is about the target. The peer is the host whose trouble may make its reboot unsafe.
	peer, target = 0, 1
	// In stretch mode, each host has a further monitor, and farHost is at another site than those two.
	farHost = 2

	extraPool  = "extra"
	fileSystem = "iso"
)

// peerState is what happens to the peer.
type peerState int

const (
	peerRuns peerState = iota
	peerIsDown
	// peerHangs from just before the verdict, so Ceph still calls its OSD up.
	peerHangs
	// peerIsDrained, and reboots together with the target.
	peerIsDrained
	// peerBreaks in the same run of maintain: its OSD does not start after the update.
	peerBreaks
)

// layout is a case. The VM's pool has size 3 and min_size 2, unless setup changes that.
type layout struct {
	name string
	// isSafe is the expectation. A client that disagrees fails the test.
	isSafe bool
	setup  string
	// inUse is what the client writes to beside the VM's pool. Only the operator knows that.
	inUse string
	// mayNeedAccept is true if a pool has data, but no client.
	mayNeedAccept               bool
	hasFileSystem, lacksManager bool
	peer                        peerState
	flags                       []string

	// isStretched layouts have a cluster of their own, because Ceph 16 cannot leave stretch mode.
	isStretched bool
	// downOSDs and downMonitors are the hosts whose daemon has stopped before the verdict.
	downOSDs, downMonitors []int
}

const prepareRules = `ceph osd set noout
ceph osd erasure-code-profile set two-one k=2 m=1
ceph osd getcrushmap -o crush; crushtool -d crush -o crush.txt
cat >>crush.txt <<END
rule rooms { id 10 type replicated
	step take east step chooseleaf firstn 2 type host step emit
	step take west step chooseleaf firstn 1 type host step emit }
rule on-target { id 11 type replicated step take h1 step choose firstn 0 type osd step emit }
rule elsewhere { id 12 type replicated step take h2 step choose firstn 0 type osd step emit }
END
room() { echo "room $1 { id $2 alg straw2 hash 0 item $3 weight 1 item $4 weight 1 }"; }
sed -i "s/^# rules/$(room east -101 h0 h1) $(room west -102 h2 h3)/" crush.txt
if grep -q min_size crush.txt; then sed -i '/^rule .*replicated/s/type replicated/& min_size 1 max_size 10/' crush.txt; fi
crushtool -c crush.txt -o crush; ceph osd setcrushmap -i crush`

// setupFunctions precede each setup.
const setupFunctions = `copies() { ceph osd pool set vms size "$1"; ceph osd pool set vms min_size "$2"; }
single() { ceph osd pool create extra 2 2 replicated "$1"; ceph osd pool set extra size 1 --yes-i-really-mean-it; }
erasure() { ceph osd pool create extra 4 4 erasure two-one; ceph osd pool set extra min_size "$1"; }
`

const (
	undoSetup = `ceph osd pool rm extra extra --yes-i-really-really-mean-it; copies 3 2; ceph osd pool set vms crush_rule replicated_rule`

	removeFileSystem = `ceph fs fail iso; ceph fs rm iso --yes-i-really-mean-it
for pool in iso-meta iso-data; do ceph osd pool rm $pool $pool --yes-i-really-really-mean-it; done`

	abandonedPool = "single on-target; rados -p extra put old /etc/passwd"
)

var layouts = []layout{
	{name: "size 3, healthy", isSafe: true},
	{name: "an empty RBD pool of size 1", isSafe: true, setup: "single on-target; rbd pool init extra"},
	{name: "a pool of size 1 on another host", isSafe: true, setup: "single elsewhere", inUse: extraPool},
	{name: "an abandoned pool of size 1", isSafe: true, setup: abandonedPool, mayNeedAccept: true},
	{name: "erasure code 2+1, min_size 2", isSafe: true, setup: "erasure 2", inUse: extraPool},
	{name: "size 4, an OSD is down", isSafe: true, setup: "copies 4 2", peer: peerIsDown},
	{name: "the only metadata server, no client", isSafe: true, hasFileSystem: true},
	{name: "the manager is down", isSafe: true, lacksManager: true},

	{name: "size 2, min_size 2", setup: "copies 2 2"},
	{name: "erasure code 2+1, min_size 3", setup: "erasure 3", inUse: extraPool},
	{name: "two rooms, the room's other host is drained", setup: "ceph osd pool set vms crush_rule rooms", peer: peerIsDrained},
	{name: "an OSD hangs", peer: peerHangs},
	{name: "the only metadata server, with a client", hasFileSystem: true, inUse: cephsite.FileSystem},
	{name: "the manager and an OSD are down", lacksManager: true, peer: peerIsDown},
	{name: "an abandoned pool, an update breaks an OSD", setup: abandonedPool, peer: peerBreaks},
	{name: "the same with --ignore-storage", setup: abandonedPool, peer: peerBreaks, flags: []string{"--ignore-storage"}},

	{name: "stretch mode, an OSD of the other site is down", isSafe: true, isStretched: true, downOSDs: []int{farHost}},
	{name: "stretch mode, the site's other OSD is down", isStretched: true, downOSDs: []int{peer}},
	{name: "stretch mode, the site's other monitor is down", isStretched: true, downMonitors: []int{peer}},
	{name: "stretch mode, the site's other host is down", isSafe: true, isStretched: true, downOSDs: []int{peer}, downMonitors: []int{peer}},
}
