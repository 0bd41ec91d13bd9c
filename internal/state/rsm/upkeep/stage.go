// Package upkeep is the stage of an object's tables. It builds indexes, migrates rows and feeds the consumers of streams in steps between the commands.
// Package tables does the work. The rows belong to the object, and the trial's journal is their undo.
package upkeep

import (
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/backupcut"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/object"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// Stage begins an entry with a step of the upkeep of tables, and serves a RequestSkipItem. In a state machine its fields are nil.
type Stage struct {
	stage.Idle
	Draft  *trial.Draft
	Backup *backupcut.Stage
}

// Runs reports whether an object in a phase has tables that may need upkeep.
func Runs(o *object.Object, build *program.Build, phase func() lifecycle.Phase) bool {
	return o.Store() != nil && build.Schema() != nil && phase().Does(lifecycle.Upkeep) == lifecycle.Serve
}

// KeepsAlive is true while a consumer lacks items. The leader's timers know only the streams of its own build.
func (s *Stage) KeepsAlive() bool { return tables.Unconsumed(s.Draft.State.Object.Rows()) }

// Begin implements stage.Stage. A lock has changes that were computed from the rows as they are, so there is no upkeep meanwhile.
func (s *Stage) Begin(items []protocol.Item) {
	d, state := s.Draft, &s.Draft.State
	if d.Leader.DiskFull || state.Ledger.Locked() || !Runs(state.Object, state.Build, d.Phase) {
		return
	}
	if len(items) > 0 && items[0].Kind == protocol.ItemEndUnused || s.Backup.Precedes(items) { // either counts only as the first thing in its entry
		return
	}
	state.AnnounceUpkeep(state.Build)
	before := d.Journal().Len()
	d.Writing().Begin(state.Build.Schema()).Upkeep(state.Index)
	if d.RowBytes() != before {
		d.Timeline().NoteUpkeep()
		d.AppendUnasked(nil)
	}
}

// Serve implements stage.Server.
func (s *Stage) Serve(c *stage.Context, r *protocol.Request) (protocol.Answer, error) {
	switch {
	case !c.IsObject && !feature.NamedStreams.In(c.Rules): // all members answer, and this is what release 4 says
		return protocol.Answer{}, protocol.ErrBadRequest
	case !c.IsObject:
		return protocol.Answer{}, nil
	case !feature.NamedStreams.In(c.Rules):
		return protocol.Answer{}, fmt.Errorf("%w: to skip an item, all nodes must run a release after 4: finish the upgrade", group.ErrInvalidArgument)
	}
	skip := r.SkipItem()
	var batch *timers.Effect
	var rest []byte
	var a protocol.Answer
	for _, e := range s.Draft.State.Effects.Ordered() {
		if e.Action != skip.Consumer || s.Draft.Removes(e) {
			continue
		}
		if without, found := tables.Without(e.Arg, tables.Position(skip.Item)); found {
			batch, rest = e, without
			a.Number++
		}
	}
	if a.Number != 1 {
		return a, nil
	}
	return a, s.replace(batch, rest)
}

// replace gives a pending batch other items.
func (s *Stage) replace(batch *timers.Effect, items []byte) error {
	switch {
	case batch.Index != 0:
		return s.Draft.ReplaceArgument(batch.Number, items)
	case len(items) > 0: // the batch has begun in this entry, and gets its number only when that is applied
		return s.Draft.Do(batch.Action, batch.Key, items)
	}
	s.Draft.CancelEffect(batch.Action, batch.Key)
	return nil
}

// CheckOrder returns an error if an effect is the batch of a consumer, and an older one is pending, which an ended group of the name has left.
// hasBefore is timers.Effects.HasBefore.
func CheckOrder(d typedef.Definition, e *timers.Effect, hasBefore func(*timers.Effect) bool) error {
	if IsBatch(d, e) && hasBefore(e) {
		return errors.New("it waits for an earlier batch, such as the last one of the object that had this name before")
	}
	return nil
}

// IsBatch reports whether an effect is the batch of one of the build's consumers.
func IsBatch(d typedef.Definition, e *timers.Effect) bool {
	return d != nil && d.Tables() != nil && slices.ContainsFunc(d.Tables().Tables, func(t *tables.Table) bool { return slices.Contains(t.Consumers, e.Action) })
}
