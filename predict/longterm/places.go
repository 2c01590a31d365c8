package longterm

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"headroom/internal/units"
)

const (
	// maxOffGuests is how many places a host tells apart.
	maxOffGuests = 64
	// maxRules is how many names of each kind of rule a guest keeps.
	maxRules     = 8
	maxName      = 80
	maxReason    = 120
	maxMemoryMiB = 1e12
)

// OffGuest is a guest that is shut off, and keeps its place on its host for the hours in which it usually runs.
type OffGuest struct {
	ID        string  `json:"id"`
	Name      string  `json:"name"`
	VCPUs     int     `json:"vcpus,omitempty"`
	MemoryMiB float64 `json:"memory_mib"`
	Hours     Hours   `json:"hours"`
	Load      *Load   `json:"load,omitempty"`
	// Until is when the place lapses, unless the guest runs again.
	Until time.Time `json:"until,omitzero"`
	// Stays is why it could not be restarted on another host when it last ran; empty: it could.
	Stays string `json:"stays,omitempty"`
	// Rules is nil if it had none about other guests when it last ran.
	Rules *Rules `json:"rules,omitempty"`
}

// Rules has the guests and groups that the placement rules of a guest name.
type Rules struct {
	Affinity     []string `json:"affinity,omitempty"`
	AntiAffinity []string `json:"anti_affinity,omitempty"`
	PreferNear   []string `json:"prefer_near,omitempty"`
	PreferApart  []string `json:"prefer_apart,omitempty"`
}

// Trim returns the rules within the limits of a report between hosts; nil: none are left.
func (r Rules) Trim() *Rules {
	count := 0
	for _, list := range []*[]string{&r.Affinity, &r.AntiAffinity, &r.PreferNear, &r.PreferApart} {
		kept := slices.DeleteFunc(slices.Clone(*list), func(name string) bool { return len(name) > maxName })
		*list = kept[:min(len(kept), maxRules)]
		count += len(*list)
	}

	if count == 0 {
		return nil
	}
	return &r
}

// Equal reports whether both name the same. Either may be nil.
func (r *Rules) Equal(other *Rules) bool {
	a, b := cmp.Or(r, &Rules{}), cmp.Or(other, &Rules{})
	return slices.Equal(a.Affinity, b.Affinity) && slices.Equal(a.AntiAffinity, b.AntiAffinity) &&
		slices.Equal(a.PreferNear, b.PreferNear) && slices.Equal(a.PreferApart, b.PreferApart)
}

// CutTexts returns the guest within the limits of a report between hosts.
func (g OffGuest) CutTexts() OffGuest {
	g.Name, g.Stays = fmt.Sprintf("%.*s", maxName, g.Name), fmt.Sprintf("%.*s", maxReason, g.Stays)
	return g
}

// OffGuests are those of one host, the largest first.
type OffGuests []OffGuest

// NewOffGuests sorts some guests. Beyond maxOffGuests the smallest become one, which has the hours of each of them.
func NewOffGuests(guests []OffGuest, now time.Time) OffGuests {
	slices.SortFunc(guests, func(a, b OffGuest) int {
		return cmp.Or(cmp.Compare(b.MemoryMiB, a.MemoryMiB), cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	for i := range guests {
		guests[i] = guests[i].CutTexts()
	}
	if len(guests) <= maxOffGuests {
		return guests
	}

	rest := guests[maxOffGuests-1:]
	merged := OffGuest{ID: "others than " + rest[0].ID, Name: fmt.Sprint(len(rest), " smaller guests")}
	var loads []*Load
	for _, g := range rest {
		merged.VCPUs += g.VCPUs
		merged.MemoryMiB += g.MemoryMiB
		merged.Hours.Add(&g.Hours)
		if g.Load != nil {
			loads = append(loads, g.Load)
		}
	}
	merged.Load = SumLoads(loads, now)
	return append(guests[:maxOffGuests-1], merged)
}

// IsValid reports whether another host can have these guests.
func (guests OffGuests) IsValid() bool {
	return len(guests) <= maxOffGuests && !slices.ContainsFunc(guests, func(g OffGuest) bool { return !g.IsValid() })
}

// IsValid reports whether another host can have this guest.
func (g OffGuest) IsValid() bool {
	isTooLong := len(g.ID) > 2*maxName || len(g.Name) > 4*maxName || len(g.Stays) > 4*maxReason
	isTooLong = isTooLong || g.Rules != nil && !g.Rules.Equal(g.Rules.Trim())
	return !isTooLong && g.VCPUs >= 0 && g.MemoryMiB >= 0 && g.MemoryMiB <= maxMemoryMiB
}

// ListNames returns the guests that usually run at a time.
func (guests OffGuests) ListNames(at time.Time) (names []string) {
	for i := range guests {
		if guests[i].Hours.Covers(at) {
			names = append(names, guests[i].Name)
		}
	}
	return names
}

// FindNextStart returns when the first of the guests usually starts after a time, and false if none does within a week.
func (guests OffGuests) FindNextStart(after time.Time) (time.Time, bool) {
	for at := range iterateSlots(after, Week) {
		starts := func(g OffGuest) bool {
			hasLapsed := !g.Until.IsZero() && at.After(g.Until)
			return !hasLapsed && g.Hours.Covers(at) && !g.Hours.Covers(at.Add(-SlotLength))
		}
		if at.After(after) && slices.ContainsFunc(guests, starts) {
			return at, true
		}
	}
	return time.Time{}, false
}

// Growth is by how much more memory than now is usually allocated in each slot of the week, in MiB.
type Growth [weekSlots]float64

// AddOff counts guests that are off in the hours in which they are back.
func (g *Growth) AddOff(guests OffGuests) {
	for i := range guests {
		g.AddExpected(&guests[i].Hours, guests[i].MemoryMiB)
	}
}

// AddExpected counts one guest that is off.
func (g *Growth) AddExpected(hours *Hours, memoryMiB float64) {
	for slot := range g {
		if hours.hasSlot(slot) {
			g[slot] += memoryMiB
		}
	}
}

// AddRunning counts a running guest in the hours in which it is off. hours is Habit.IfRunning.
func (g *Growth) AddRunning(hours *Hours, memoryMiB float64) {
	for slot := 0; hours != nil && slot < len(g); slot++ {
		if !hours.hasSlot(slot) {
			g[slot] -= memoryMiB
		}
	}
}

// Kept is the memory that is kept free for guests that are off.
type Kept struct {
	MemoryMiB float64
	// At is when all of it is first needed.
	At time.Time
}

// FindKept returns the highest growth within a period. So guests of the day and of the night are not added up.
func (g *Growth) FindKept(from time.Time, lasts time.Duration) Kept {
	return g.FindKeptIn(nil, from, lasts)
}

// FindKeptIn is FindKept for some hours of the period; nil: all.
func (g *Growth) FindKeptIn(hours *Hours, from time.Time, lasts time.Duration) (kept Kept) {
	const roundingMiB = 1e-3

	for at := range iterateSlots(from, lasts) {
		if grown := g[findSlot(at)]; grown > kept.MemoryMiB+roundingMiB && hours.Covers(at) {
			kept = Kept{MemoryMiB: grown, At: at}
		}
	}
	return kept
}

// Describe says what a host keeps, as a clause without a subject.
func (k Kept) Describe(guests OffGuests) string {
	names := guests.ListNames(k.At)
	who := "guests that are off and usually run"
	switch {
	case len(names) == 1:
		who = names[0] + ", which is off and usually runs"
	case len(names) > 1:
		who = fmt.Sprintf("%s and %d more, which are off and usually run", names[0], len(names)-1)
	}
	return fmt.Sprintf("keeps %s for %s on %s", units.FormatSize(k.MemoryMiB), who, FormatTime(k.At))
}

// DescribeLack says why a host with some free memory cannot keep that much, which includes the place of an arriving guest.
func (k Kept) DescribeLack(placeMiB, freeMiB float64) string {
	needed, free := units.FormatSizes(placeMiB, max(0, freeMiB-k.MemoryMiB+placeMiB))
	return fmt.Sprintf("needs %s of memory when it usually runs, on %s, and %s are free then", needed, FormatTime(k.At), free)
}

// FormatTime names a time of the week, such as "Tuesday at 07:00 UTC".
func FormatTime(at time.Time) string { return at.UTC().Format("Monday at 15:04 MST") }
