package stage

import (
	"iter"

	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// A Timeline gives each result of an object its time and its description in the history. Stages tell it about the result that is being made,
// without knowing whether the object keeps any history.
type Timeline interface {
	// NoteToken names the token of the caller.
	NoteToken(name string)
	// NotePeer names another group that takes part.
	NotePeer(name string)
	// NoteUpkeep says that the result only works on indexes and streams.
	NoteUpkeep()
	// Sends notes a message, and returns the least number that it may have.
	Sends(to string) uint64
	// Receives puts the result at or after the number of the message that has caused it.
	Receives(from string, number uint64)
	// Prepares returns the earliest time at which the object can commit its steps of a transaction, and their description. peers is read
	// only if that is needed.
	Prepares(own typedef.Steps, peers iter.Seq[string]) Stamp
	// CommitTime returns the time of a transaction that this group decides. voted is the latest that its participants have asked for.
	CommitTime(voted int64) int64
	// Commits says that the result commits prepared steps at a time. decides is true in the coordinator.
	Commits(prepared Stamp, at int64, decides bool)
	// Omit leaves the changes since the last result out of the history.
	Omit()
}

// A Stamp is what a lock keeps for the Timeline. It is zero in an object without history.
type Stamp struct {
	Time  int64  // the earliest at which the object can commit
	Label []byte // an encoded history.Label
}

// NoTimeline is the Timeline of a state machine, and of an object that keeps no history.
type NoTimeline struct{}

func (NoTimeline) NoteToken(string)                               {}
func (NoTimeline) NotePeer(string)                                {}
func (NoTimeline) NoteUpkeep()                                    {}
func (NoTimeline) Sends(string) uint64                            { return 0 }
func (NoTimeline) Receives(string, uint64)                        {}
func (NoTimeline) Prepares(typedef.Steps, iter.Seq[string]) Stamp { return Stamp{} }
func (NoTimeline) CommitTime(voted int64) int64                   { return voted }
func (NoTimeline) Commits(Stamp, int64, bool)                     {}
func (NoTimeline) Omit()                                          {}
