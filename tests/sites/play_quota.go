package sites

import "time"

// hourlyArrivals is how many VMs a host accepts from another in an hour, as the manual states.
const hourlyArrivals = 240

// awaitArrivalQuota waits until all VMs of some hosts may migrate between any two hosts. Only dense hosts that are drained
// several times in an hour have to wait.
func (j *judge) awaitArrivalQuota(hosts []*Host) {
	needed := 0
	for _, h := range hosts {
		needed += len(h.ListVMs())
	}
	for j.countBusiestRoute() > max(0, hourlyArrivals-needed) {
		time.Sleep(2 * time.Minute)
		j.awaitCalm()
	}
}

// countBusiestRoute returns the most migrations from one host to another in the last hour.
func (j *judge) countBusiestRoute() (most int) {
	type route struct{ from, to string }
	counts := map[route]int{}
	for _, d := range j.departures.load() {
		if time.Since(d.at) <= time.Hour {
			counts[route{d.from, d.to}]++
			most = max(most, counts[route{d.from, d.to}])
		}
	}
	return most
}
