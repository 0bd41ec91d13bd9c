package control

import (
	"context"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/journal"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// An increment reads only the groups that the journals name, and those that its parent has left unsettled. That misses
// no change, because each backup establishes this for each node with a position in its marks: if the node has helped to
// commit an entry that a settled state lacks, it has done so after that position. See backup/CONTINUOUS.md.

// JournalRequest asks a node what has changed. At most one field is set. If none is, the node only takes a position.
type JournalRequest struct {
	// Since has the positions of the parent. The answer is a journalAnswer.
	Since *backup.Marks `msgpack:",omitempty"`
	// Ends asks for the log ends of these groups, which are in ascending order. The answer is a nodeEnds.
	Ends packedGroups `msgpack:",omitempty"`
	// Records asks for the keys in the journal of the catalog.
	Records *recordsRequest `msgpack:",omitempty"`
}

type recordsRequest struct {
	Since catalog.Position
	UpTo  uint64
}

type recordsAnswer struct {
	Keys  []journal.Key
	Known bool
}

type journalAnswer struct {
	Position backup.Position
	// Steady says that Groups has all changes since the position in the request. Otherwise it has the uncommitted groups.
	Steady bool
	Groups packedGroups
}

// manyEnds is the number of groups beyond which a backup asks for the log ends of all, instead of naming them.
const manyEnds = 100_000

func (ctl *Backups) serveJournal(ctx context.Context, r *JournalRequest) (_ []byte, err error) {
	if len(r.Ends) > 0 {
		packed := appendEnd(make([]byte, 0, usualEndBytes*len(r.Ends)), noGroup, ctl.processEnd())
		err := ctl.Directory.LogEndsOf(ctx, r.Ends, func(g ident.GroupID, end engine.LogEnd) {
			packed = appendEnd(packed, g, end)
		})
		return rpc.Encoded(packed, err)
	}
	if r.Records != nil {
		var a recordsAnswer
		ctl.Router.CatchUpBriefly(ctx)
		if c := ctl.Catalog.Load(); c != nil {
			a.Keys, a.Known = c.Journaled(r.Records.Since, r.Records.UpTo)
		}
		return rpc.Encoded(a, nil)
	}
	if c := ctl.Catalog.Load(); c != nil {
		c.StartJournal() // any node may write the next backup
	}
	ctl.Snapshots.RememberChangedKeys()
	var since uint64
	if r.Since != nil && r.Since.Journals[ctl.ID].Boot == ctl.Boot {
		since = r.Since.Journals[ctl.ID].Number
	}
	a := journalAnswer{Position: backup.Position{Boot: ctl.Boot}}
	if a.Position.Number, a.Groups, a.Steady = ctl.Directory.Appended(since); !a.Steady && r.Since != nil {
		a.Groups, err = ctl.Directory.Uncommitted(ctx)
	}
	return rpc.Encoded(a, err)
}

// journals is what the nodes have answered.
type journals struct {
	positions map[ident.NodeID]backup.Position
	steady    map[ident.NodeID]bool // the nodes that know all their changes since the parent
	groups    []ident.GroupID       // may have changed
}

// takePositions asks the journals of some nodes. parent is nil unless the changes are needed.
func takePositions(
	nodes []ident.NodeID, parent *backup.Marks, ask func([]ident.NodeID, *backup.Marks) *journals,
) *journals {
	j := ask(nodes, parent)
	if parent == nil || len(j.steady) == len(j.positions) {
		return j
	}
	// A node with a first position is silent about an entry that it knows to be committed. The majority may have appended
	// that entry after their answers, and may be gone by the next increment. So they are asked once more.
	again := ask(j.nodes(), &backup.Marks{Journals: j.positions})
	maps.DeleteFunc(again.positions, func(node ident.NodeID, _ backup.Position) bool { return !again.steady[node] })
	maps.DeleteFunc(j.steady, func(node ident.NodeID, _ bool) bool { return !again.steady[node] })
	return &journals{positions: again.positions, steady: j.steady, groups: append(j.groups, again.groups...)}
}

func (ctl *Backups) askJournals(ctx context.Context, nodes []ident.NodeID, since *backup.Marks) *journals {
	j := &journals{positions: make(map[ident.NodeID]backup.Position), steady: make(map[ident.NodeID]bool)}
	request := rpc.EncodeRequest(rpc.OpForward, Request{Journal: &JournalRequest{Since: since}})
	rpc.AskAll(ctx, ctl.Client, nodes, request, rpc.ServeTimeout, func(node ident.NodeID, a journalAnswer, err error) {
		if err != nil {
			return
		}
		j.positions[node], j.groups = a.Position, append(j.groups, a.Groups...)
		if a.Steady {
			j.steady[node] = true
		}
	})
	return j
}

func (j *journals) nodes() []ident.NodeID { return slices.Sorted(maps.Keys(j.positions)) }

// changedRecords returns the records that have changed since the parent, and those of some other groups. If this node's
// journal does not reach back so far, as after a restart, it asks the other nodes for the beginning.
func (ctl *Backups) changedRecords(
	ctx context.Context, c *catalog.Machine, parent *backup.Marks, j *journals, others []ident.GroupID,
) (_ catalog.ChangedRecords, known bool) {
	since := catalog.Position{Catalog: parent.Catalog, Index: parent.Index}
	var keys []journal.Key
	if floor := c.StartJournal(); floor > since.Index && since.Catalog == c.ID() {
		request := rpc.EncodeRequest(rpc.OpForward, Request{Journal: &JournalRequest{Records: &recordsRequest{since, floor}}})
		for _, node := range j.nodes() {
			if a, err := rpc.Decoded[recordsAnswer](ctl.Client.Ask(ctx, node, request)); err == nil && a.Known {
				keys, since.Index = a.Keys, floor
				break
			}
		}
	}
	return c.ChangedSince(since, keys, others)
}

// logEndsOf is logEnds for some groups, and the nodes with positions.
func (ctl *Backups) logEndsOf(ctx context.Context, j *journals, groups []backup.Group) logEnds {
	if len(groups) > manyEnds {
		return ctl.logEnds(ctx)
	}
	ends := make(logEnds)
	if len(groups) == 0 {
		for node, at := range j.positions {
			ends[node] = sortedEnds(endsByGroup{noGroup: {Boot: at.Boot}})
		}
		return ends
	}
	r := &JournalRequest{Ends: make(packedGroups, len(groups))}
	for i := range groups {
		r.Ends[i] = groups[i].ID
	}
	slices.Sort(r.Ends)
	request := rpc.EncodeRequest(rpc.OpForward, Request{Journal: r})
	rpc.AskAll(ctx, ctl.Client, j.nodes(), request, rpc.ServeTimeout, func(node ident.NodeID, has nodeEnds, err error) {
		if err == nil {
			ends[node] = has
		}
	})
	return ends
}

// confirmed returns the positions of the processes that have told their log ends too.
func (j *journals) confirmed(ends logEnds) map[ident.NodeID]backup.Position {
	positions := maps.Clone(j.positions)
	maps.DeleteFunc(positions, func(node ident.NodeID, at backup.Position) bool {
		return ends[node].of(noGroup).Boot != at.Boot
	})
	return positions
}

// settledFrom returns the index that a group's state must have to be settled, or 0 if no state is. An entry beyond the
// state may be committed later, without any further append on the nodes that have it now.
func settledFrom(g *catalog.Group, ends logEnds, marks *backup.Marks) uint64 {
	if g.Settled != g.Epoch { // some of the listed members may have no vote
		return 0
	}
	for _, m := range g.Configured() {
		if _, marked := marks.Journals[m.Node]; marked && ends[m.Node].of(g.ID).Member != m.ID {
			return 0
		}
	}
	return lastIndex(g, ends)
}
