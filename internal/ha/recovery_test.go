package ha

import "testing"

func TestGuestJoinsItsPartnerOnAnotherNode(t *testing.T) {
	c := newCluster(nil, Resource{ID: "vm:1", Group: "vm:1"}).withPartnerOn(2)
	c[0].Countings, c[0].Guests[0].NeedMiB = []Counting{CountsAll}, 1024
	c[0].Scheduler = Basic
	c[1].FreeMiB = 2048

	crowding, _ := c.findCrowding(c[0])
	if crowding.WhyUnknown != "" || crowding.To != c[2] {
		t.Errorf("got %+v, want the partner's node c, although b has fewer guests", crowding)
	}
}
