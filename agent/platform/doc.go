// Package platform has the agent's types for a VM and its host, which are the same on every
// platform: Domain, its Metadata with the rules of its owner, and HostInfo. Drivers fill them in,
// and the rest of the agent reads them. Begin at Domain.
//
// It only works on values, and must not import a driver.
package platform
