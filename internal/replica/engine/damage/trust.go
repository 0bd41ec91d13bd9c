package damage

import (
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
)

// Trust says what a member that has no record here may have done before.
type Trust int32

const (
	// TrustNew says that it never ran.
	TrustNew Trust = iota
	// TrustNoLead says that it promised nothing. But a first leader sends entries before its own log has them, so nothing on the disk
	// may show that it led. Start does not let it lead the first term.
	TrustNoLead
	// TrustNone says that node.db may have lost its record. Start marks it as set back, unless it is a member of the catalog. See also TrustIn.
	TrustNone
)

// A Judge knows how far the records of a node can be trusted. Start and Resume below are those of engine.Lifecycle.
type Judge struct {
	Disk    *durable.Disk
	trust   atomic.Int32 // a Trust
	witness Witness      // may be nil
}

// Trust returns what SetTrust has set, at first TrustNew.
func (j *Judge) Trust() Trust { return Trust(j.trust.Load()) }

// SetTrust tells Start how to treat members from now on.
func (j *Judge) SetTrust(t Trust) { j.trust.Store(int32(t)) }

// A Witness remembers outside of the store which groups the node has had, see rollback.Guard. It is not told of catalogs.
type Witness interface {
	Has(ident.GroupID)
	NeverHad(ident.GroupID) bool
}

// SetWitness must be called before Resume.
func (j *Judge) SetWitness(w Witness) { j.witness = w }

// TellWitness must precede the first record of a group.
func (j *Judge) TellWitness(g ident.GroupID) {
	if j.witness != nil && !g.IsCatalog() {
		j.witness.Has(g)
	}
}

// TrustIn returns what a member without a record may have done. A group that begins with fewer than three voters cannot rebuild one of them,
// so it gets the word of the witness.
func (j *Judge) TrustIn(spec *durable.Spec) Trust {
	trust := j.Trust()
	if trust == TrustNone && len(spec.InitialVoters) < 3 && j.witness != nil && j.witness.NeverHad(spec.Group) {
		return TrustNoLead
	}
	return trust
}

// MarkSetBack marks members as set back, durably, and returns how many. Unless all is true, it spares those that have a log. Call it
// before Resume.
func (j *Judge) MarkSetBack(x *scheduler.Scope, all bool) (int, error) {
	return j.Disk.RewriteRecords(x, func(r *durable.Record) bool {
		if _, logged := j.Disk.Log.Load(durable.LogKey(r.Key())); r.Differs != nil || logged && !all {
			return false
		}
		r.Differs = new(SetBackMark)
		return true
	})
}

// AcceptSetBack removes those marks, and returns how many. The members go on with what they have. Call it before Resume.
func (j *Judge) AcceptSetBack(x *scheduler.Scope) (int, error) {
	return j.Disk.RewriteRecords(x, func(r *durable.Record) bool {
		marked := r.Differs != nil && *r.Differs == SetBackMark
		r.Differs = nil
		return marked
	})
}
