// Package capacitypages renders the web UI's pages Capacity and Report for a random site, with reservations and
// what-ifs. It compares their figures and claims with each other and with the ground truth, and carries out the remedy
// that they advise. Begin at [Play].
//
//	go test ./tests/sites -v -run 'RandomSites/capacity/^23$' -first 23
//
// The guests' load is constant, so the dates of the runway are not judged here, but in tests/sites/verdicts.
package capacitypages
