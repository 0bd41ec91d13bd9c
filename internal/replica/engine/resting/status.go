package resting

import (
	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// Status is what the disk says of an unloaded member.
type Status struct {
	Core         consensus.Status // without Role and Behind, which depend on other nodes
	Config       group.Config
	SnapshotSize int64 // without rows on disk
}

// ReadStatus reads the head of a member's snapshot and the end of its log.
func ReadStatus(d *durable.Disk, g ident.GroupID, u *residency.Unloaded) (Status, error) {
	k := store.Key{Group: g, Member: u.Common.Member}
	s, body, err := d.Store.OpenSnapshot(k)
	if err != nil {
		return Status{}, err
	}
	defer body.Close()
	config, err := consensus.DecodeConfiguration(s.Config)
	if err != nil {
		return Status{}, err
	}
	settings, err := rsm.ReadConfig(body)
	if err != nil {
		return Status{}, err
	}
	last, lastTerm := u.Last(), s.Term
	if last > s.Index { // the log has more
		entries, err := d.Log.Entries(durable.LogKey(k), last, last+1, 1)
		if err != nil {
			return Status{}, err
		}
		lastTerm = entries[0].Term
	}
	return Status{
		Config: settings, SnapshotSize: s.Size,
		Core: consensus.Status{
			ID: consensus.MemberID(k.Member), Term: u.Common.Term, Leader: u.Rested().Leader,
			Commit: u.Index, Applied: u.Index, Snapshot: s.Index, Asleep: true,
			First: s.Index + 1, Last: last, LastTerm: lastTerm, Durable: last, DurableTerm: lastTerm,
			Config: config, ConfigIndex: u.ConfigIndex, ChangePending: u.Common.Changing,
		},
	}, nil
}
