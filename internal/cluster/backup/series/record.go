package series

import (
	"encoding/json"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// SettingKey is the catalog's setting that has the Record.
const SettingKey = "backup.continuous"

const (
	// renewEvery is how often the writer updates its record. Each update goes to all nodes.
	renewEvery = 15 * time.Second
	// Another node takes over when the writer has been gone for goneAfter, or has not renewed its record for
	// silentAfter. A node without the table of groups would have to copy it, so it waits subscriberDelay longer.
	goneAfter       = 5 * time.Second
	silentAfter     = 40 * time.Second
	subscriberDelay = 10 * time.Second
	// blockedAfter is how long a writer's store may fail before a node with a working store takes over.
	blockedAfter = 30 * time.Second

	// maxText keeps a record below the size of a setting, even if JSON needs six bytes for each character.
	maxText = 300
)

// A record names the writer, and tells all nodes how it is doing.
type record struct {
	Node     ident.NodeID  `json:"node"`
	Name     string        `json:"name"`
	Series   string        `json:"series"`
	Interval time.Duration `json:"interval_ns"`
	Window   time.Duration `json:"window_ns"`
	Since    time.Time     `json:"since"` // when the fleet began to need points
	Renewed  time.Time     `json:"renewed"`

	// Point is the name of the newest point's file.
	Point string `json:"point,omitempty"`
	Empty bool   `json:"empty,omitempty"` // the fleet has no groups
	// Obstacle says why there is no newer point, and Blocked that the store has been failing for a while.
	Obstacle string `json:"obstacle,omitempty"`
	Blocked  bool   `json:"blocked,omitempty"`
}

// parseRecord returns the zero record unless the setting is about the series.
func parseRecord(setting, series string) (r record) {
	if json.Unmarshal([]byte(setting), &r) != nil || r.Series != series {
		return record{}
	}
	return r
}

func (r record) setting() string {
	if text := []rune(r.Obstacle); len(text) > maxText {
		r.Obstacle = string(text[:maxText]) + "..."
	}
	b, _ := json.Marshal(r) // it has only numbers, texts and times
	return string(b)
}

// A standby decides when a node takes over from the writer.
type standby struct {
	setting   string
	changed   time.Duration // when the setting last changed
	lastAlive time.Duration
	lastFree  time.Duration // when the writer was last not Blocked
}

// observe is called every second, with the setting, its record, and whether the node that it names is gone.
func (s *standby) observe(now moment, setting string, r record, gone bool) {
	if setting != s.setting || s.changed == 0 {
		s.setting, s.changed, s.lastAlive = setting, now.mono, now.mono
	}
	if !gone {
		s.lastAlive = now.mono
	}
	if !r.Blocked {
		s.lastFree = now.mono
	}
}

func delayOf(holder bool) time.Duration {
	if holder {
		return 0
	}
	return subscriberDelay
}

// mayRelieve reports whether this node should take over, provided that its own store works.
func (s *standby) mayRelieve(now moment, r record, holder bool) bool {
	return r.Blocked && now.mono-s.lastFree >= delayOf(holder)
}

// vacant reports whether the writer's place is free for this node.
func (s *standby) vacant(now moment, r record, holder bool) bool {
	delay := delayOf(holder)
	if r.Node == 0 {
		return now.mono-s.changed >= delay
	}
	return now.mono-s.lastAlive >= goneAfter+delay || now.mono-s.changed >= silentAfter+delay
}
