package erase

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// The fleet's erase is complete only when all nodes are done at one moment. If a restart made a node begin again,
// that moment would never come while nodes restart more often than they can erase. So a node that is done saves a mark.

// covered returns the hosted members that may have something from before the erase.
func (r *run) covered(below ident.GroupID) []engine.Hosted {
	return slices.DeleteFunc(r.Directory.Hosted(), func(m engine.Hosted) bool { return m.Group >= below && !m.Group.IsCatalog() })
}

// markOf identifies the erase and a set of members, in any order.
func (r *run) markOf(members []engine.Hosted) string {
	var sum uint64
	for _, m := range members {
		var key [16]byte
		binary.BigEndian.PutUint64(key[:], uint64(m.Group))
		binary.BigEndian.PutUint64(key[8:], uint64(m.Member))
		hash := sha256.Sum256(key[:])
		sum += binary.BigEndian.Uint64(hash[:])
	}
	return fmt.Sprintf("%s %x", r.of, sum)
}

// saveMark leaves out members that have arrived since the last listing, so that the mark does not fit while they are here.
func (r *run) saveMark(c catalog.View) {
	erased := slices.DeleteFunc(r.covered(r.below), func(m engine.Hosted) bool {
		if m.Group == c.ID() {
			return m.Member != r.catalogMember
		}
		return !r.listed.has(m)
	})
	if err := r.Maintenance.SaveEraseMark(r.markOf(erased), r.arrivals); err != nil {
		r.Log.Warn("this node's part of an erase is not saved, so the next start repeats it", "error", err)
	}
	r.marked = !r.lostMark()
}

func (r *run) lostMark() bool {
	_, below := r.Maintenance.EraseMark()
	return below == 0
}

// resumeDone reports whether an earlier process was done with the members that are hosted now, and takes that over.
func (r *run) resumeDone(c catalog.View) bool {
	_, below := r.Maintenance.EraseMark()
	if below == 0 {
		return false
	}
	r.Maintenance.CountArrivals(below)
	arrivals := r.Maintenance.Arrivals()
	members := r.covered(below)
	if mark, _ := r.Maintenance.EraseMark(); mark != r.markOf(members) { // read again: a member may have come and gone
		return false
	}
	for _, m := range members {
		if m.Group == c.ID() {
			r.catalogMember = m.Member
		} else {
			r.listed.add(m)
		}
	}
	r.below, r.arrivals, r.done, r.marked = below, arrivals, true, true
	return true
}
