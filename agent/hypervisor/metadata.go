package hypervisor

import (
	"encoding/xml"
	"errors"
	"fmt"
	"slices"
	"time"
)

// MetadataURI is the XML namespace of headroom's metadata, and metadataKey its prefix.
const (
	MetadataURI = "urn:headroom:1"
	metadataKey = "headroom"
	// maxMetadata bounds the metadata in bytes, because everybody who may edit the domain
	// can write it.
	maxMetadata = 16 << 10
	maxListed   = 256
)

// ErrMetadata means that headroom's metadata of a domain is not valid.
var ErrMetadata = errors.New("malformed headroom metadata: correct it with `virsh metadata DOMAIN " + MetadataURI + "`")

// metadataXML is the XML form of Metadata.
type metadataXML struct {
	XMLName   xml.Name      `xml:"urn:headroom:1 vm"`
	Migration *migrationXML `xml:"migration"`
	Past      []timeXML     `xml:"past>moved"`
	Policy    *policyXML    `xml:"policy"`
}

type migrationXML struct {
	Attempt      uint64 `xml:"attempt,attr"`
	Lease        string `xml:"lease,attr,omitempty"`
	From         string `xml:"from,attr,omitempty"`
	To           string `xml:"to,attr,omitempty"`
	PreviousHost string `xml:"previous-host,attr,omitempty"`
	MovedAt      string `xml:"moved-at,attr,omitempty"`
	Autostart    bool   `xml:"autostart,attr,omitempty"`
}

type timeXML struct {
	At string `xml:"at,attr"`
}

type policyXML struct {
	Mode         string        `xml:"mode,attr,omitempty"`
	Pin          string        `xml:"pin,attr,omitempty"`
	Disks        string        `xml:"disks,attr,omitempty"`
	Private      string        `xml:"private-networks,attr,omitempty"`
	Affinity     []affinityXML `xml:"affinity"`
	AntiAffinity []affinityXML `xml:"anti-affinity"`
	Hosts        []hostXML     `xml:"host"`
	Partners     []string      `xml:"partner"`
}

// affinityXML names a VM. Without a level it stands for "must".
type affinityXML struct {
	Level string `xml:"level,attr,omitempty"`
	VM    string `xml:",chardata"`
}

// hostXML names a host. Without a rule it stands for "must".
type hostXML struct {
	Rule string `xml:"rule,attr,omitempty"`
	Host string `xml:",chardata"`
}

// Values of levels and rules.
const (
	levelMust      = "must"
	levelShould    = "should"
	levelMustNot   = "must-not"
	levelShouldNot = "should-not"
	disksMove      = "move"
	privateLeave   = "leave"
)

// encodeAffinity joins the VMs of requirements and preferences.
func encodeAffinity(must, should []string) (out []affinityXML) {
	for _, vm := range must {
		out = append(out, affinityXML{VM: vm})
	}
	for _, vm := range should {
		out = append(out, affinityXML{Level: levelShould, VM: vm})
	}
	return out
}

// decodeAffinity is the inverse of encodeAffinity.
func decodeAffinity(list []affinityXML) (must, should []string, err error) {
	for _, w := range list {
		switch w.Level {
		case "", levelMust:
			must = append(must, w.VM)
		case levelShould:
			should = append(should, w.VM)
		default:
			return nil, nil, fmt.Errorf("%w: level %q: use must or should", ErrMetadata, w.Level)
		}
	}
	return must, should, nil
}

// Encode returns the metadata as an XML element. It returns an error that wraps
// ErrMetadata if XML cannot hold a value, such as a control character.
func (m Metadata) Encode() (string, error) {
	text, err := m.marshalXML()
	if err != nil {
		return "", err
	}
	back, err := DecodeMetadata(text)
	if err != nil {
		return "", err
	}
	if !back.equal(m) {
		return "", fmt.Errorf("%w: a value cannot be written as XML", ErrMetadata)
	}
	return text, nil
}

func (m Metadata) equal(o Metadata) bool {
	return m.Attempt == o.Attempt && m.Lease == o.Lease && m.From == o.From && m.To == o.To && m.PreviousHost == o.PreviousHost && m.Autostart == o.Autostart &&
		m.MovedAt.Equal(o.MovedAt) && slices.EqualFunc(m.RecentMigrations, o.RecentMigrations, time.Time.Equal) &&
		m.Mode == o.Mode && m.Pin == o.Pin && slices.Equal(m.Affinity, o.Affinity) && slices.Equal(m.AntiAffinity, o.AntiAffinity) &&
		slices.Equal(m.PreferredAffinity, o.PreferredAffinity) && slices.Equal(m.PreferredAntiAffinity, o.PreferredAntiAffinity) && slices.Equal(m.Hosts, o.Hosts) && slices.Equal(m.Partners, o.Partners) && m.MovesDisks == o.MovesDisks &&
		m.LeavesPrivateNetworks == o.LeavesPrivateNetworks
}

// Clone returns a copy that shares nothing with m.
func (m Metadata) Clone() Metadata {
	m.RecentMigrations, m.Affinity, m.AntiAffinity = slices.Clone(m.RecentMigrations), slices.Clone(m.Affinity), slices.Clone(m.AntiAffinity)
	m.PreferredAffinity, m.PreferredAntiAffinity, m.Hosts, m.Partners = slices.Clone(m.PreferredAffinity), slices.Clone(m.PreferredAntiAffinity), slices.Clone(m.Hosts), slices.Clone(m.Partners)
	return m
}

// encodePolicy returns the owner's rules, or nil if there are none.
func (m Metadata) encodePolicy() *policyXML {
	p := policyXML{Mode: m.Mode, Pin: m.Pin, Affinity: encodeAffinity(m.Affinity, m.PreferredAffinity), AntiAffinity: encodeAffinity(m.AntiAffinity, m.PreferredAntiAffinity), Partners: m.Partners}
	for _, h := range m.Hosts {
		p.Hosts = append(p.Hosts, hostXML{Rule: h.Level, Host: h.Host})
	}
	if m.MovesDisks {
		p.Disks = disksMove
	}
	if m.LeavesPrivateNetworks {
		p.Private = privateLeave
	}
	if p.Mode+p.Pin+p.Disks+p.Private == "" && len(p.Affinity)+len(p.AntiAffinity)+len(p.Hosts)+len(p.Partners) == 0 {
		return nil
	}
	return &p
}

// decodePolicy is the inverse of encodePolicy.
func (m *Metadata) decodePolicy(p *policyXML) (err error) {
	m.Mode, m.Pin, m.Partners, m.MovesDisks = p.Mode, p.Pin, p.Partners, p.Disks == disksMove
	if p.Disks != "" && !m.MovesDisks {
		return fmt.Errorf("%w: disks %q: use %s, or leave it out", ErrMetadata, p.Disks, disksMove)
	}
	if m.LeavesPrivateNetworks = p.Private == privateLeave; p.Private != "" && !m.LeavesPrivateNetworks {
		return fmt.Errorf("%w: private-networks %q: use %s, or leave it out", ErrMetadata, p.Private, privateLeave)
	}
	if m.Affinity, m.PreferredAffinity, err = decodeAffinity(p.Affinity); err != nil {
		return err
	}
	if m.AntiAffinity, m.PreferredAntiAffinity, err = decodeAffinity(p.AntiAffinity); err != nil {
		return err
	}
	for _, h := range p.Hosts {
		word := h.Rule
		if word == "" {
			word = levelMust
		}
		m.Hosts = append(m.Hosts, HostRule{Host: h.Host, Level: word})
	}
	return nil
}

func (m Metadata) marshalXML() (string, error) {
	x := metadataXML{}
	if m.Attempt > 0 || m.Autostart || m.Lease+m.From+m.To+m.PreviousHost != "" || !m.MovedAt.IsZero() {
		x.Migration = &migrationXML{Attempt: m.Attempt, Lease: m.Lease, From: m.From, To: m.To, PreviousHost: m.PreviousHost, Autostart: m.Autostart}
		if !m.MovedAt.IsZero() {
			x.Migration.MovedAt = m.MovedAt.UTC().Format(time.RFC3339Nano)
		}
	}
	for _, at := range m.RecentMigrations {
		x.Past = append(x.Past, timeXML{at.UTC().Format(time.RFC3339Nano)})
	}
	x.Policy = m.encodePolicy()
	b, err := xml.Marshal(x)
	if err != nil {
		return "", fmt.Errorf("encode metadata: %w", err)
	}
	if len(b) > maxMetadata {
		return "", fmt.Errorf("%w: %d bytes, at most %d", ErrMetadata, len(b), maxMetadata)
	}
	return string(b), nil
}

// DecodeMetadata is the inverse of Encode. An empty text gives the zero Metadata. The
// error wraps ErrMetadata.
func DecodeMetadata(text string) (Metadata, error) {
	if text == "" {
		return Metadata{}, nil
	}
	if len(text) > maxMetadata {
		return Metadata{}, fmt.Errorf("%w: %d bytes, at most %d are read", ErrMetadata, len(text), maxMetadata)
	}
	var x metadataXML
	if err := xml.Unmarshal([]byte(text), &x); err != nil {
		return Metadata{}, fmt.Errorf("%w: %w", ErrMetadata, err)
	}
	var m Metadata
	var err error
	if v := x.Migration; v != nil {
		m.Attempt, m.Lease, m.From, m.To, m.PreviousHost, m.Autostart = v.Attempt, v.Lease, v.From, v.To, v.PreviousHost, v.Autostart
		if m.MovedAt, err = parseTime(v.MovedAt); err != nil {
			return Metadata{}, err
		}
	}
	if len(x.Past) > maxListed {
		return Metadata{}, fmt.Errorf("%w: %d past moves, at most %d are read", ErrMetadata, len(x.Past), maxListed)
	}
	for _, p := range x.Past {
		at, err := parseTime(p.At)
		if err != nil {
			return Metadata{}, err
		}
		m.RecentMigrations = append(m.RecentMigrations, at)
	}
	if p := x.Policy; p != nil {
		if err := m.decodePolicy(p); err != nil {
			return Metadata{}, err
		}
	}
	return m, m.validateMetadata()
}

func parseTime(text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	at, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return time.Time{}, fmt.Errorf("%w: time %q: %w", ErrMetadata, text, err)
	}
	return at.UTC(), nil
}

func (m Metadata) validateMetadata() error {
	switch m.Mode {
	case "", "advise", "approve", "auto":
	default:
		return fmt.Errorf("%w: mode %q: use advise, approve or auto", ErrMetadata, m.Mode)
	}
	for _, h := range m.Hosts {
		switch h.Level {
		case levelMust, levelShould, levelShouldNot, levelMustNot:
		default:
			return fmt.Errorf("%w: rule %q for host %q: use must, should, should-not or must-not", ErrMetadata, h.Level, h.Host)
		}
	}
	if max(len(m.Affinity), len(m.AntiAffinity), len(m.PreferredAffinity), len(m.PreferredAntiAffinity), len(m.Hosts), len(m.Partners)) > maxListed {
		return fmt.Errorf("%w: more than %d affinities, hosts or partners", ErrMetadata, maxListed)
	}
	return nil
}
