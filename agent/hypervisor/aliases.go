package hypervisor

import (
	"time"

	"headroom/agent/platform"
)

// The words for a VM and its host are those of package platform.
type (
	State       = platform.State
	Domain      = platform.Domain
	Binding     = platform.Binding
	Disk        = platform.Disk
	Image       = platform.Image
	Metadata    = platform.Metadata
	HostRule    = platform.HostRule
	MemoryStats = platform.MemoryStats
	Hardware    = platform.Hardware
	File        = platform.File
	Claim       = platform.Claim
	HostInfo    = platform.HostInfo
	Node        = platform.Node
	EventKind   = platform.EventKind
	Event       = platform.Event
	EventQueue  = platform.EventQueue
)

// So are these constants.
const (
	NoState           = platform.NoState
	Running           = platform.Running
	Blocked           = platform.Blocked
	Paused            = platform.Paused
	ShutDown          = platform.ShutDown
	ShutOff           = platform.ShutOff
	Crashed           = platform.Crashed
	PMSuspended       = platform.PMSuspended
	ReasonMigration   = platform.ReasonMigration
	ReasonMigrated    = platform.ReasonMigrated
	JobMonitorCommand = platform.JobMonitorCommand
	FormatRaw         = platform.FormatRaw
	FormatQcow2       = platform.FormatQcow2
	MetadataURI       = platform.MetadataURI
	EventDefined      = platform.EventDefined
	EventUndefined    = platform.EventUndefined
	EventStarted      = platform.EventStarted
	EventSuspended    = platform.EventSuspended
	EventResumed      = platform.EventResumed
	EventStopped      = platform.EventStopped
	EventCrashed      = platform.EventCrashed
	EventOther        = platform.EventOther
	EventConnected    = platform.EventConnected
	EventLost         = platform.EventLost
)

// ErrMetadata is platform.ErrMetadata.
var ErrMetadata = platform.ErrMetadata

// DecodeMetadata is platform.DecodeMetadata.
func DecodeMetadata(text string) (Metadata, error) { return platform.DecodeMetadata(text) }

// NewEventQueue is platform.NewEventQueue.
func NewEventQueue(now func() time.Time) *EventQueue { return platform.NewEventQueue(now) }
