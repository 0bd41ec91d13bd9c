package view

import (
	"io"
	"time"
)

// A BackupPoint is a moment to which a continuous backup can restore the fleet. It has everything that was acknowledged
// before Start, and nothing that was sent after End. Both are by the writer's clock, which is within 2 s of
// the fleet's.
type BackupPoint struct {
	ID string `json:"id"`
	// Series names the history that the point belongs to. A fleet that was restored begins a series of its own.
	Series string    `json:"series"`
	Start  time.Time `json:"start"`
	End    time.Time `json:"end"`
}

// PointOptions choose a point of a continuous backup. The zero value is the newest one.
type PointOptions struct {
	// At chooses the newest point that ended at or before this time. To repeat an interrupted restore, give the End of
	// its point.
	At time.Time
	// Series is required if the store has the points of several series.
	Series string
	// Decrypt is called for each file of an encrypted backup. Use the method Decrypt of fleetage.Identities.
	Decrypt func(io.Reader) io.Reader
}

// ContinuousBackup describes the continuous backup of a fleet.
type ContinuousBackup struct {
	Writer   string        `json:"writer"` // the node that writes it; empty until there is one
	Interval time.Duration `json:"interval_ns"`
	Window   time.Duration `json:"window_ns"`
	// Newest is the newest point that can be restored, or nil. Nodes other than the writer learn of points every 15 s, so
	// there may be a newer one.
	Newest *BackupPoint `json:"newest,omitempty"`
	// Age is the time since the start of Newest. At most so much is lost if the whole fleet is lost now.
	Age time.Duration `json:"age_ns"`
	// Obstacle says why there is no newer point, if that is known.
	Obstacle string `json:"obstacle,omitempty"`
}

// An IncompleteRestore is running or was interrupted. A restore of very many names has several.
type IncompleteRestore struct {
	Backup string `json:"backup"` // the ID of the backup or point
	// Names, Prefix and Type select its groups, by the names that they get. All are empty for a whole fleet.
	Names  []string `json:"names,omitempty"`
	Prefix string   `json:"prefix,omitempty"`
	Type   string   `json:"type,omitempty"`
}
