// Package drbd reads how far the replicas of this host's DRBD resources are in sync. Begin at ReadResources.
//
// It asks `drbdsetup events2`, which needs no privilege, and has the same format for DRBD 8.4 and 9.
// Only 8.4 has its state in /proc/drbd, and only 9 can print JSON.
package drbd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"headroom/agent/work"
)

// Resource is a set of volumes that are replicated together.
type Resource struct {
	Name string
	// Disks has this host's replica of each volume.
	Disks []Replica
	// Peers has each other host's replica of each volume.
	Peers []Replica
}

// Replica is one volume on one host.
type Replica struct {
	Volume string
	// Host names the connection to a peer, which DRBD 8.4 always calls "peer".
	Host string
	// Disk is a state such as "UpToDate", "Inconsistent" or "DUnknown".
	Disk string
	// Replication is a state such as "Established", "SyncTarget" or "Off". Only a peer has one.
	Replication string
	// IsClient is true if the host is meant to have no disk, as a tiebreaker is.
	IsClient bool
}

// ReadResources asks the kernel for the present state.
func ReadResources(ctx context.Context) ([]Resource, error) {
	var events strings.Builder

	cmd := work.Command(ctx, []string{"drbdsetup", "events2", "--now", "all"})
	cmd.Stdout = &events

	stderr, err := work.RunProgram(cmd)
	if err != nil {
		return nil, errors.New(strings.TrimSpace(fmt.Sprintf("%v %s", err, stderr)))
	}

	return ParseEvents(events.String())
}

// ParseEvents reads lines such as "exists device name:r0 volume:0 minor:1 disk:UpToDate". It sorts the resources.
func ParseEvents(events string) ([]Resource, error) {
	byName := map[string]Resource{}

	for line := range strings.Lines(events) {
		words := strings.Fields(line)
		if len(words) < 2 || words[0] != "exists" {
			continue
		}

		if words[1] == "-" {
			return sortByName(byName), nil
		}

		fields := parseFields(words[2:])
		resource := byName[fields["name"]]
		resource.Name = fields["name"]
		resource.addReplica(words[1], fields)
		byName[resource.Name] = resource
	}

	return nil, errors.New("the list of drbdsetup is incomplete")
}

func parseFields(words []string) map[string]string {
	fields := map[string]string{}

	for _, word := range words {
		key, value, _ := strings.Cut(word, ":")
		fields[key] = value
	}

	return fields
}

// addReplica ignores the objects that are no replica, such as a connection or a path.
func (r *Resource) addReplica(object string, fields map[string]string) {
	switch object {
	case "device":
		r.Disks = append(r.Disks, Replica{
			Volume:   fields["volume"],
			Disk:     fields["disk"],
			IsClient: fields["client"] == "yes",
		})
	case "peer-device":
		r.Peers = append(r.Peers, Replica{
			Volume:      fields["volume"],
			Host:        cmp.Or(fields["conn-name"], "peer"),
			Disk:        fields["peer-disk"],
			Replication: fields["replication"],
			IsClient:    fields["peer-client"] == "yes",
		})
	}
}

func sortByName(byName map[string]Resource) []Resource {
	compare := func(a, b Resource) int { return strings.Compare(a.Name, b.Name) }

	return slices.SortedFunc(maps.Values(byName), compare)
}
