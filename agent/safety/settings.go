package safety

import (
	"fmt"
	"strings"

	"headroom/agent/platform"
)

// Class says what a guest setting means for a migration.
type Class int

const (
	// Unknown is the class of a setting that the schema lacks. It may depend on the host, so it is a finding.
	Unknown Class = iota
	// Portable settings mean the same on every host.
	Portable
	// Inspected settings can depend on the host. The driver or its platform checks their values.
	Inspected
	// Raw settings are passed to the hypervisor as they are. Each of their parts must be known to be harmless: see ClaimRaw.
	Raw
)

// Schema classifies the guest settings of a platform. Make it with NewSchema.
type Schema struct{ classes map[string]Class }

// NewSchema takes the keys of each class, separated by white space. "net#" matches net0, net1 and so on,
// and "user.*" every key below user.
func NewSchema(keys map[Class]string) Schema {
	classes := map[string]Class{}
	for class, list := range keys {
		for key := range strings.FieldsSeq(list) {
			classes[key] = class
		}
	}
	return Schema{classes}
}

// Classify returns the class of a setting.
func (s Schema) Classify(key string) Class {
	if class, ok := s.classes[key]; ok {
		return class
	}
	for i, char := range key {
		if char != '.' {
			continue
		}
		if class, ok := s.classes[key[:i]+".*"]; ok {
			return class
		}
	}
	if stem := strings.TrimRight(key, "0123456789"); stem != key {
		return s.classes[stem+"#"]
	}
	return Unknown
}

// ClaimUnknown records a finding for a setting of the class Unknown.
func ClaimUnknown(dom *platform.Domain, setting, value string) {
	description := fmt.Sprintf("headroom does not know whether its setting %.80s works on another host", setting)

	claim := NewFinding(UnknownSetting, description, value)
	claim.IsForAllGuests = true // a new release of the platform may add the key to each guest
	addClaim(dom, claim)
}
