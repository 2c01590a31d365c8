package mesh

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Figures tell what gossip costs in a cluster of real Serf nodes whose state changes
// all the time, and how old the digests are. All rates are per host and second of
// virtual time, unless a comment says otherwise.
type Figures struct {
	Hosts         int     `json:"hosts"`
	PacketsPerS   float64 `json:"packets_per_s"`
	PacketBytes   float64 `json:"packet_bytes_per_s"` // sent in UDP packets
	StreamBytes   float64 `json:"stream_bytes_per_s"` // sent in both directions when hosts synchronise over TCP
	DigestsPerS   float64 `json:"digests_per_s"`      // whole cluster
	BudgetPerS    float64 `json:"budget_per_s"`       // whole cluster; digests may use a quarter
	IntervalS     float64 `json:"interval_s"`         // shortest time between two digests of one host
	AgeMedianS    float64 `json:"digest_age_median_s"`
	AgeP99S       float64 `json:"digest_age_p99_s"`
	ArriveMedianS float64 `json:"digest_arrival_median_s"` // from the sender to a peer
	ArriveP99S    float64 `json:"digest_arrival_p99_s"`
	Queue         int     `json:"queue_max"`
}

// TestFigures measures a cluster of 10 hosts. HEADROOM_MESH_HOSTS=10,100,200 measures
// others. It prints one line of JSON for each.
//
//ci:untimed
func TestFigures(t *testing.T) {
	sizes := []int{10}
	if s := os.Getenv("HEADROOM_MESH_HOSTS"); s != "" {
		sizes = nil
		for part := range strings.SplitSeq(s, ",") {
			n, err := strconv.Atoi(part)
			if err != nil || n < 2 || n > 1000 {
				t.Fatalf("HEADROOM_MESH_HOSTS=%s: want numbers of 2..1000", s)
			}
			sizes = append(sizes, n)
		}
	}
	for _, n := range sizes {
		var f Figures
		runVirtual(t, func(t *testing.T, network *testNetwork) { f = measureGossip(t, network, n) })
		if limit := f.BudgetPerS * digestShare; f.DigestsPerS > limit || f.Queue > maxQueueDepth {
			t.Errorf("%d hosts: %.2f digests/s, at most %.2f; queue %d", n, f.DigestsPerS, limit, f.Queue)
		}
		if most := 1.25*f.IntervalS + 75; f.AgeP99S > most {
			t.Errorf("%d hosts: p99 of the digests' age %.0f s, at most %.0f", n, f.AgeP99S, most)
		}
		line, err := json.Marshal(f)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Printf("figures %s\n", line)
	}
}

// sentDigests has the time when each host sent each digest, by sequence number.
type sentDigests map[HostID]map[uint32]time.Time

func measureGossip(t *testing.T, network *testNetwork, n int) Figures {
	started := time.Now()
	all := network.startHosts(n)
	t.Logf("%d hosts see each other after %v", n, time.Since(started).Round(100*time.Millisecond))
	sentAt := sentDigests{}
	interval := digestInterval(n)
	change := func(i int) {
		for _, m := range all {
			sent, err := m.PublishDigest(Digest{ValidFor: maxDigestLifetime, Free: [4]uint8{uint8(i), uint8(2 * i)}})
			if err != nil {
				t.Fatal(err)
			}
			if sent {
				if sentAt[m.Self()] == nil {
					sentAt[m.Self()] = map[uint32]time.Time{}
				}
				sentAt[m.Self()][m.publisher.seq] = time.Now()
			}
		}
	}
	begin := time.Now()
	// All hosts send their first digest at once. The measurement begins in the middle
	// between the first and the second digest. It lasts as long as the average time
	// between two, which is the interval plus an eighth.
	warm := int((30*time.Second + interval/2).Seconds())
	for i := range warm {
		change(i)
		time.Sleep(time.Second)
	}
	before, lasting := network.traffic(), max(2*time.Minute, interval*9/8)
	f := Figures{Hosts: n, BudgetPerS: EventBudget(maxDigest, n), IntervalS: interval.Seconds()}
	var ages []float64
	for i := range int(lasting.Seconds()) {
		change(warm + i)
		f.Queue = max(f.Queue, all[i%n].Stats().QueueDepth)
		if i%10 == 9 {
			ages = append(ages, digestAges(all, sentAt)...)
		}
		time.Sleep(time.Second)
	}
	after := network.traffic()
	per := lasting.Seconds() * float64(n)
	f.PacketsPerS = float64(after.packets-before.packets) / per
	f.PacketBytes = float64(after.packetBytes-before.packetBytes) / per
	f.StreamBytes = float64(after.streamBytes-before.streamBytes) / per
	// Count from the start, without the first digest of each host. A window of only two
	// or three intervals would count some of them once too often.
	f.DigestsPerS = float64(digestsSent(all)-uint64(n)) / time.Since(begin).Seconds()
	f.AgeMedianS, f.AgeP99S = quantile(ages, 0.5), quantile(ages, 0.99)
	arrivals := arrivalTimes(all, sentAt)
	f.ArriveMedianS, f.ArriveP99S = quantile(arrivals, 0.5), quantile(arrivals, 0.99)
	return f
}

func digestsSent(all []*Mesh) (n uint64) {
	for _, m := range all {
		n += m.Stats().DigestsSent
	}
	return n
}

// digestAges returns the ages of all digests that the hosts know of each other.
func digestAges(all []*Mesh, sentAt sentDigests) []float64 {
	var out []float64
	now := time.Now()
	for _, m := range all {
		m.mu.Lock()
		for id, h := range m.digests {
			if at, ok := sentAt[id][h.digest.Seq]; ok && id != m.Self() {
				out = append(out, now.Sub(at).Seconds())
			}
		}
		m.mu.Unlock()
	}
	return out
}

// arrivalTimes returns how long the newest digests took from host to host.
func arrivalTimes(all []*Mesh, sentAt sentDigests) []float64 {
	var out []float64
	for _, m := range all {
		m.mu.Lock()
		for id, h := range m.digests {
			if at, ok := sentAt[id][h.digest.Seq]; ok && id != m.Self() {
				out = append(out, h.receivedAt.Sub(at).Seconds())
			}
		}
		m.mu.Unlock()
	}
	return out
}

func quantile(list []float64, q float64) float64 {
	if len(list) == 0 {
		return 0
	}
	slices.Sort(list)
	return list[int(q*float64(len(list)-1))]
}

// After a partition has healed, every host must learn of every other host and its newest
// digest. Pairs of hosts synchronise every 30 s, so it takes a few rounds until all know
// everything.
//
//ci:untimed
func TestMembershipConvergesAfterPartition(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := network.startHosts(12)
		network.setLoss(0.2)
		network.setPartition(splitAfter(5))
		time.Sleep(2 * time.Minute)
		for i, m := range all { // the other side cannot receive it now
			if _, err := m.PublishDigest(Digest{ValidFor: 10 * time.Minute, Free: [4]uint8{uint8(i + 1)}}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Second)
		network.setLoss(0)
		network.setPartition(func(a, b netip.Addr) bool { return false })
		took := network.waitFor(3*pushPull, "all know all and their digests", func() bool {
			for _, m := range all {
				for i, x := range m.Members() {
					if x.Status != StatusAlive || x.ID != m.Self() && (!x.HasDigest || x.Digest.Free[0] != uint8(i+1)) {
						return false
					}
				}
			}
			return true
		})
		t.Logf("converged %v after the partition healed", took)
	})
}

// A host that joins an address of mesh.join again after a partition must accept what the
// other side sent in the meantime.
//
//ci:untimed
func TestDigestsArriveWhenHostRejoins(t *testing.T) {
	runVirtual(t, func(t *testing.T, network *testNetwork) {
		all := network.startHosts(2)
		network.setPartition(splitAfter(1))
		network.waitFor(time.Minute, "each sees the other as failed", func() bool {
			return countMembers(all[0], StatusFailed) == 1 && countMembers(all[1], StatusFailed) == 1
		})
		if sent, err := all[0].PublishDigest(Digest{ValidFor: 10 * time.Minute, Free: [4]uint8{7}}); err != nil || !sent {
			t.Fatalf("digest sent: %v, error: %v", sent, err)
		}
		time.Sleep(time.Second)
		network.setPartition(nil)
		all[1].joinMissing(t.Context(), all[1].otherSeeds()) // before Serf connects them again by itself
		network.waitFor(pushPull, "the digest arrives", func() bool { return findMember(t, all[1], idOf(1)).Digest.Free[0] == 7 })
	})
}
