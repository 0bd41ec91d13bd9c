package engine

import (
	"fmt"
	"log/slog"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
)

// A member that starts with the mark of a set-back is only a residency.Stopped. It drops messages, and refuses calls like any member that has failed.
// Only what has to change it, such as Destroy and Fence, makes a whole member of it.

// staysStopped reports whether that is so for the member of a record.
func (h *Lifecycle) staysStopped(r *durable.Record) bool {
	return r.Differs != nil && *r.Differs == damage.SetBackMark && r.Fenced == 0 && !r.Group.IsCatalog() &&
		h.types[r.Type] != nil
}

// startStopped is start for such a member.
func (h *Lifecycle) startStopped(spec *Spec) error {
	s := &residency.Stopped{Member: spec.Member, Name: spec.Name, Type: h.types[spec.Type].TypeName()} // all share that string
	if !h.members.AddStopped(spec.Group, s) {
		return h.notAdded(spec)
	}
	h.maintenance.NoteArrival(spec.Group)
	h.limited.Log(slog.LevelError, "set back", "a member failed and was stopped", "group", spec.Name,
		"group_id", spec.Group, "member", spec.Member, "reason", damage.ErrSetBack)
	return nil
}

// stoppedError is the failure of a stopped member. Making one allocates nothing.
type stoppedError residency.Stopped

var stoppedCauses = []error{group.ErrMemberFailed, damage.ErrSetBack}

func (e *stoppedError) Error() string {
	return fmt.Sprintf("group %q: %v: %v", e.Name, group.ErrMemberFailed, damage.ErrSetBack)
}

func (e *stoppedError) Unwrap() []error { return stoppedCauses }

func stoppedInfo(g ident.GroupID, s *residency.Stopped) Info {
	return Info{Group: g, Name: s.Name, Type: s.Type, Member: s.Member, Failed: (*stoppedError)(s)}
}

// absence returns the error for a group of which find has found nothing.
func (h *Directory) absence(g ident.GroupID) error {
	if info, _ := h.Info(g); info.Failed != nil {
		return info.Failed
	}
	return noMember(g)
}

func (h *shared) stopped(g ident.GroupID) *residency.Stopped {
	v := h.members.View()
	defer v.Close()
	return v.Stopped(g)
}

// stoppedRecord is recordOf for a stopped member.
func (h *Directory) stoppedRecord(g ident.GroupID, s *residency.Stopped) (durable.Record, error) {
	return h.recordOf(g, &residency.Unloaded{Name: s.Name, Common: &residency.Common{Member: s.Member, Type: s.Type}})
}

// loadStopped makes a whole member, which has failed, of one that is stopped. It does nothing for others.
func (h *loader) loadStopped(g ident.GroupID) {
	s := h.stopped(g)
	if s == nil {
		return
	}
	r, _ := h.directory.stoppedRecord(g, s) // it can be destroyed even if its record is damaged
	r.Differs = new(damage.SetBackMark)
	m := h.newMember(r)
	atomics.Store(&m.info, new(stoppedInfo(g, s)))
	m.loop.callWait(func() {
		if h.members.ReplaceStopped(g, s, m) {
			m.begin(false, damage.ErrSetBack)
		}
	})
}
