package residency

import (
	"fmt"
	"slices"
)

// A Stage says where a member is, and who owns its disk.
type Stage uint8

const (
	Absent   Stage = iota // the node has no member of the group
	InMemory              // it has a core and a state, and its event loop drives it
	OnDisk                // it is a record, and nothing is in flight

	// In these stages it is a record too, and its messages wait unless it is Stuck.
	Writing // entries or a vote are on their way to the log
	Folding // a new snapshot replaces its log
	Held    // it moves to another node in a batch
	Loading // a load worker makes its core and its state
	Stuck   // the program does not return from its load, so nobody waits
)

// transitions lists the stages that may follow each stage.
var transitions = [...][]Stage{
	Absent:   {InMemory, OnDisk},
	InMemory: {OnDisk, Absent},
	OnDisk:   {Writing, Folding, Held, Loading},
	Writing:  {OnDisk, Loading},
	Folding:  {OnDisk, Loading},
	Held:     {OnDisk, Loading},
	Loading:  {InMemory, OnDisk, Stuck},
	Stuck:    {Loading, InMemory, OnDisk},
}

var stageNames = [...]string{"absent", "in memory", "on disk", "writing", "folding", "held", "loading", "stuck"}

func (s Stage) String() string { return stageNames[s] }

// become changes the stage of a record. A member becomes a record in setUnloaded, and stops being one with its row.
func (r *unloadedRow) become(next Stage) {
	if !slices.Contains(transitions[r.stage], next) {
		panic(fmt.Sprintf("group %s: a member that is %s cannot become %s", r.group, r.stage, next))
	}
	r.stage = next
}

// handOn ends a stage in which somebody else has owned a record's disk. It returns true if the caller must begin a
// load.
func (t *Table) handOn(row *unloadedRow, load bool) bool {
	if load || len(t.loading[row.group]) > 0 {
		row.become(Loading)
		return true
	}
	row.become(OnDisk)
	delete(t.loading, row.group)
	return false
}
