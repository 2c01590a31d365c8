package packing

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/internal/names"
	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/risk"
)

// Limits of a Sheet. A page fits into a message between hosts.
const (
	maxPageBytes = 250 << 10
	profileBytes = 96 << 10 // of one VM, with the most routes
	maxPages     = 512
	maxVMs       = 2048
	maxText      = 300
	// maxAmount bounds cores, MiB and bytes/s, so that no sum overflows.
	maxAmount = 1e15
	// MaxHolds is how many holds a host keeps, and MaxHoldBytes how long the JSON of one may be.
	MaxHolds     = 128
	MaxHoldBytes = 1280
	// MaxExpected is for how many VMs of drains a host holds room, and MaxExpectedBytes how long their JSON may
	// be in all. MaxOtherGuests is how many containers, and how many that are shut off, a sheet names.
	MaxExpected      = 256
	MaxExpectedBytes = 64 << 10
	MaxOtherGuests   = 256
)

// Query asks for a page of a Sheet.
type Query struct {
	// Profiles asks for the demand of each VM, and ProfileOf for that of one, by its name or ID.
	Profiles  bool   `json:"profiles,omitempty"`
	ProfileOf string `json:"profile_of,omitempty"`
	// Devices asks for those of each VM whose profile is told.
	Devices bool `json:"devices,omitempty"`
	// OfLeaving asks for all profiles if the host is drained, or is to be, and else for those of VMs with pinned CPUs.
	OfLeaving bool `json:"of_leaving,omitempty"`
	// Planning asks for each VM as its planner knows it, and PlanningHost then for a page with the rest of the Planning.
	Planning     bool `json:"planning,omitempty"`
	PlanningHost bool `json:"planning_host,omitempty"`
	// After continues with the VMs after this one; empty: it is the first page.
	After planner.VMID `json:"after,omitempty"`
}

// profilesMark occurs in no JSON. It is followed, for each VM of the page, by the length of its binary profile in
// lengthBytes, big-endian, and by that profile. The length is 0 if it has none. The demand of a planned VM follows
// its profile in the same way.
const (
	profilesMark = "\x00"
	lengthBytes  = 4
)

// page is a part of a Sheet. Only the first has more than VMs.
type page struct {
	HostReport
	HasMore bool `json:"has_more,omitempty"`
}

// pageHead is a page without its VMs.
type pageHead struct {
	*HostReport
	VMs     *struct{} `json:"vms,omitempty"` // hides those of the Sheet
	HasMore bool      `json:"has_more"`
}

// EncodePage returns the page that q asks for. It encodes each VM once, as their profiles are most of the work.
func (s *HostReport) EncodePage(q Query) ([]byte, error) {
	if q.PlanningHost && s.Planning != nil {
		return s.Planning.encodeHost()
	}
	var head pageHead
	if q.After == "" {
		head.HostReport = s
	}
	rest, err := json.Marshal(head)
	if len(rest) > maxPageBytes-profileBytes && len(s.Uplinks) > 0 {
		return s.withoutUplinks().EncodePage(q)
	}
	if len(rest) > maxPageBytes-profileBytes && len(s.OffGuests) > 0 {
		shorter := *s
		shorter.OffGuests = s.OffGuests[:len(s.OffGuests)/2]
		return shorter.EncodePage(q)
	}
	var vms [][]byte
	var profile []byte
	profiles := [][]byte{[]byte(profilesMark)}
	for i, size := 0, len(rest); err == nil && i < len(s.VMs); i++ {
		if s.VMs[i].Need.VM <= q.After {
			continue
		}
		var text []byte
		text, profile, err = encodeVM(s.trimVM(s.VMs[i], q), profile)
		if size += len(text) + 1 + len(profile); err == nil && size > maxPageBytes && len(vms) > 0 {
			head.HasMore = true
			rest, err = json.Marshal(head)
			break
		}
		vms = append(vms, text)
		profiles = append(profiles, bytes.Clone(profile))
	}
	if err != nil {
		return nil, fmt.Errorf("encode this host's capacity report: %w", err)
	}
	parts := [][]byte{[]byte(`{"vms":[`), bytes.Join(vms, []byte(",")), []byte("],"), rest[len("{"):]}
	return bytes.Join(append(parts, profiles...), nil), nil
}

// encodeVM returns the JSON of a VM, and its part of the binary profiles, for which it overwrites a buffer.
func encodeVM(vm VM, buffer []byte) (text, profile []byte, err error) {
	profile = binary.BigEndian.AppendUint32(buffer[:0], 0)
	if vm.Need.Profile != nil {
		if profile, err = vm.Need.Profile.AppendBinary(profile); err != nil {
			return nil, nil, err
		}
		writeLength(profile)
	}
	if vm.Planned != nil {
		start := len(profile)
		profile = vm.Planned.AppendDemand(binary.BigEndian.AppendUint32(profile, 0), vm.Need.Profile)
		writeLength(profile[start:])
	}
	vm.Need.Profile = nil
	text, err = json.Marshal(vm)
	return text, profile, err
}

// writeLength completes a binary part.
func writeLength(part []byte) { binary.BigEndian.PutUint32(part, uint32(len(part)-lengthBytes)) }

// cutPart returns the next binary part, without its length.
func cutPart(data []byte) (part, rest []byte, err error) {
	if len(data) < lengthBytes || binary.BigEndian.Uint32(data) > uint32(len(data)-lengthBytes) {
		return nil, nil, errors.New("a profile is cut off")
	}
	end := lengthBytes + int(binary.BigEndian.Uint32(data))
	return data[lengthBytes:end], data[end:], nil
}

// decodePage reads a result of EncodePage.
func decodePage(data []byte) (*page, error) {
	text, profiles, isBinary := bytes.Cut(data, []byte(profilesMark))
	var out page
	if err := json.Unmarshal(text, &out); err != nil {
		return nil, err
	}
	for i := 0; isBinary && i < len(out.VMs); i++ {
		profile, rest, err := cutPart(profiles)
		if planned := out.VMs[i].Planned; err == nil && planned != nil {
			planned.demand, rest, err = cutPart(rest)
		}
		if err != nil {
			return nil, err
		}
		profiles = rest
		if len(profile) == 0 {
			continue
		}
		out.VMs[i].Need.Profile = &planner.Profile{}
		if err := out.VMs[i].Need.Profile.UnmarshalBinary(profile); err != nil {
			return nil, err
		}
	}
	return &out, nil
}

// withoutUplinks returns a shorter report, for a host whose holds fill most of its first page.
func (s *HostReport) withoutUplinks() *HostReport {
	out := *s
	out.Uplinks, out.Demand, out.VMs = nil, withoutNetwork(s.Demand), slices.Clone(s.VMs)
	for i := range out.VMs {
		out.VMs[i].Need.Profile = withoutNetwork(out.VMs[i].Need.Profile)
	}
	return &out
}

func withoutNetwork(p *planner.Profile) *planner.Profile {
	if p == nil {
		return nil
	}
	demand := *p.Demand()
	demand[units.Network] = risk.Series{}
	return planner.NewProfile(time.Time{}, demand)
}

// trimVM returns a VM without what q does not ask for.
func (s *HostReport) trimVM(vm VM, q Query) VM {
	concernsDrains := s.Absence != nil || len(vm.Need.Placement.CPUs) > 0
	if !q.Profiles && !vm.IsNamed(q.ProfileOf) && !(q.OfLeaving && concernsDrains) {
		vm.Need.Profile, vm.Need.Uncounted, vm.Need.OlderLoad = nil, nil, nil
	}
	if !q.Devices || vm.Need.Profile == nil {
		vm.Devices = nil
	}
	if q.Planning && vm.Need.Profile != nil {
		vm.Planned = s.findPlannedVM(vm.Need.VM)
	}
	return vm
}

// IsNamed says whether a word is the name or the ID of the VM, in any case.
func (vm *VM) IsNamed(word string) bool {
	return word != "" && (strings.EqualFold(vm.Need.Name, word) || strings.EqualFold(string(vm.Need.VM), word))
}

// ReadHostReport asks another host for all pages of its sheet, and checks them.
func ReadHostReport(q Query, ask func(Query) ([]byte, error)) (*HostReport, error) {
	var s *HostReport
	for range maxPages {
		text, err := ask(q)
		if err != nil {
			return nil, err
		}
		next, err := decodePage(text)
		if err != nil {
			return nil, fmt.Errorf("its answer is malformed: %w", err)
		}
		if s == nil {
			s = &next.HostReport
		} else {
			s.VMs = append(s.VMs, next.VMs...)
		}
		if len(s.VMs) > maxVMs {
			break
		}
		if !next.HasMore || len(next.VMs) == 0 {
			return s, s.checkAndTrim(q.Profiles)
		}
		q.After = next.VMs[len(next.VMs)-1].Need.VM
	}
	return nil, fmt.Errorf("its answer has more than %d pages or %d VMs", maxPages, maxVMs)
}

var errInvalidValues = errors.New("its answer has invalid values")

func isAmount[T ~float64](v T) bool { return v >= 0 && v <= maxAmount }

// checkAndTrim checks a sheet of another host, and drops what does not belong there.
func (s *HostReport) checkAndTrim(hasProfiles bool) error {
	ok := s.Demand != nil && len(s.Demand.Demand()[units.CPU].Ahead) > 0 && s.Limits[units.CPU] > 0 && isAmount(s.Memory) && len(s.Holds) <= MaxHolds
	for _, limit := range s.Limits {
		ok = ok && isAmount(limit) && (limit == 0 || limit > 1e-3)
	}
	if s.Uplinks == nil { // the limit is that of its fullest uplink, which a VM may not use
		s.Limits[units.Network] = 0
	}
	for _, free := range s.FreeMemory {
		ok = ok && isAmount(max(free, -free))
	}
	if o := s.Overcommit; o != nil {
		ok = ok && isAmount(max(o.Unallocated, -o.Unallocated, o.Unoccupied, -o.Unoccupied))
	}
	if s.Unneeded != nil {
		ok = ok && isAmount(max(*s.Unneeded, -*s.Unneeded))
	}
	ok = ok && isAmount(s.Usable) && isAmount(s.BalloonTarget) && isAmount(s.BalloonLimit)
	ok = ok && s.HA.IsValid() && s.Sharing.isValid() && s.OffGuests.IsValid()
	s.Expected = names.First(s.Expected, MaxExpected)
	for _, holds := range [][]Reservation{s.Holds, s.Expected} {
		for i := range holds {
			o := &holds[i]
			o.Name, o.Reason, o.Need = CutText(o.Name, maxText), CutText(o.Reason, maxText), WithoutForecasts(&o.Need)
			ok = ok && isAmount(o.Cores) && isAmount(o.Need.Memory)
		}
	}
	for _, list := range []*[]string{&s.Containers, &s.ShutOff} {
		*list = names.First(*list, MaxOtherGuests)
		for i, name := range *list {
			(*list)[i] = CutText(name, maxText)
		}
	}
	for i := range s.VMs {
		isValid := s.VMs[i].checkAndTrim(hasProfiles)
		ok = ok && isValid
	}
	s.StaysOn, s.Node = CutText(s.StaysOn, maxText), CutText(s.Node, maxText)
	if s.Power != nil {
		s.Power.StaysFor = min(max(0, s.Power.StaysFor), longestStay)
	}
	s.Closed = CutText(s.Closed, maxText)
	if !ok && s.IsDegraded {
		return errors.New(s.Closed)
	}
	if !ok {
		return errInvalidValues
	}
	return nil
}

func (vm *VM) checkAndTrim(hasProfile bool) (isValid bool) {
	profile, uncounted, older := vm.Need.Profile, vm.Need.Uncounted, vm.Need.OlderLoad
	vm.Resident = max(0, min(vm.Resident, vm.Need.Memory))
	vm.Need, vm.Stays = WithoutForecasts(&vm.Need), CutText(vm.Stays, maxText)
	vm.DrainStays, vm.DrainWaits = CutText(vm.DrainStays, maxText), CutText(vm.DrainWaits, maxText)
	vm.Need.Name, vm.Need.Profile = CutText(vm.Need.Name, maxText), profile
	vm.Need.Uncounted, vm.Need.OlderLoad = uncounted, older
	vm.Reference, vm.Replicas = CutText(vm.Reference, maxText), names.First(vm.Replicas, maxRules)
	if vm.Backup != nil {
		vm.Backup.Hosts = names.First(vm.Backup.Hosts, maxRules)
		vm.Backup.SkippingHosts = names.First(vm.Backup.SkippingHosts, maxRules)
	}
	if vm.HA != nil {
		for node, why := range vm.HA.Lacks {
			vm.HA.Lacks[node] = CutText(why, maxText)
		}
	}
	hasDemand := profile != nil || !hasProfile || vm.Arrives
	return vm.HA.IsValid() && vm.Configured.IsValid() && isAmount(vm.Need.Memory) && hasDemand
}

// CutText returns at most so many bytes of a text that another host has sent, without a broken character.
func CutText(text string, most int) string {
	return strings.ToValidUTF8(text[:min(len(text), most)], "")
}
