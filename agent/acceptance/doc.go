// Package acceptance keeps the findings that an operator has accepted on this host, and refuses the guests that have
// others. It also compares the findings of the cluster's guests with the acceptances of each host, and says which
// guests could not return here. Begin at Open and New.
//
// Only the operator's API adds an acceptance. What another host reports is shown, and can confirm an operator's
// command, but never accepts anything. The one exception is the Statement, which a host inherits when it joins a cluster.
package acceptance
