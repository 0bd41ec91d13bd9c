package engine

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/engine/roster"
	"github.com/raftfleet/raftfleet/internal/replica/engine/traffic"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// setInfo publishes what others may know about the member, and returns what was published before.
func (m *member) setInfo(info *Info) (before *Info) {
	return m.host.Directory.roster.Publish(m.rosterEntry(), info)
}

func (m *member) rosterEntry() roster.Entry {
	return roster.Entry{Group: m.spec.Group, Info: &m.info, Place: &m.listing}
}

// ActiveIf is like LoadedIf, but leaves out the members that sleep, unless they have failed or differ from others. Its work does not depend on
// their number, but it visits every stopped member.
func (h *Directory) ActiveIf(keep func(*Info) bool) (out []Info) {
	var info Info
	v := h.members.View() // before the roster, to which a stopped member may pass
	for g, s := range v.AllStopped() {
		if info = stoppedInfo(g, s); keep(&info) {
			out = append(out, info)
		}
	}
	active := h.roster.View()
	v.Close()
	out = active.AppendIf(out, keep)
	active.Close()
	return sortedByGroup(out)
}

// LeadingIf is ActiveIf for the members that lead. It does not visit stopped members, which are all members after a damaged log, so it is
// cheap enough for each heartbeat.
func (h *Directory) LeadingIf(keep func(*Info) bool) []Info {
	active := h.roster.View()
	out := active.AppendIf(nil, func(info *Info) bool { return info.Role == consensus.Leader && keep(info) })
	active.Close()
	return sortedByGroup(out)
}

func sortedByGroup(all []Info) []Info {
	slices.SortFunc(all, func(a, b Info) int { return cmp.Compare(a.Group, b.Group) })
	return all
}

// LogEnd says how far the log of a member goes: the index of its last entry, and that of the newest configuration in it.
type LogEnd struct {
	Last   uint64 `msgpack:"l"`
	Config uint64 `msgpack:"c"`
	// Durable and DurableTerm describe the last entry on disk. They are 0 for an unloaded member.
	Durable     uint64         `msgpack:"d,omitempty"`
	DurableTerm uint64         `msgpack:"t,omitempty"`
	Member      ident.MemberID `msgpack:"m,omitempty"`
	Tail        bool           `msgpack:"a,omitempty"` // the member is unloaded, and its snapshot lacks the last entries
	// Boot and Full are for the caller, which may add an entry about the process and its disk.
	Boot uint64 `msgpack:"b,omitempty"`
	Full bool   `msgpack:"f,omitempty"`
}

// LogEnds returns how far the log of each member of this node goes. It wakes no group. A member that is still being loaded, is held, or has
// failed, is left out.
func (h *Directory) LogEnds(ctx context.Context) (map[ident.GroupID]LogEnd, error) {
	all := make(map[ident.GroupID]LogEnd)
	for _, l := range h.loops {
		_, err := ask(ctx, l, func() (none struct{}, _ error) {
			for _, m := range l.inOrder() {
				if m.running() {
					all[m.spec.Group] = m.logEnd()
				}
			}
			return none, nil
		})
		if err != nil {
			return nil, err // the event loop may still write to the map
		}
	}
	v := h.members.View() // after the event loops: a member that has left its loop meanwhile is here
	defer v.Close()
	v.EachUnloaded(func(g ident.GroupID, n *residency.Numbers, c *residency.Common) {
		if !c.Changing {
			all[g] = unloadedLogEnd(n, c)
		}
	})
	return all, nil
}

// placedBytes returns the bytes by which a member is placed. The log does not count, because it grows and shrinks under a steady load. Neither
// does a snapshot that has only the last changes of rows on disk.
func placedBytes(snapshot, rows int64) int64 { return cmp.Or(rows, snapshot) }

// Usage returns what the members of this node need, without the catalog. It loads none, unless the request asks for room.
func (h *Directory) Usage(least traffic.Heavy) (u traffic.Usage) {
	if least.MakeRoom {
		h.disk.Rows.AskForRoom()
	}
	if space, err := h.wal.Space(); err == nil {
		u.Disk, u.Free = space.Total, space.Free
	}
	rows := h.disk.AllRowBytes()
	u.RowReserve, u.HasRows, u.RefusesMoves = rowstore.Reserve(u.Disk), len(rows) > 0, h.disk.Rows.RefusesMoves()
	v := h.members.View()
	loaded := residency.Loaded[*member](v)
	v.EachUnloaded(func(g ident.GroupID, n *residency.Numbers, c *residency.Common) {
		u.Add(traffic.GroupLoad{Group: g, Load: traffic.Load{Bytes: placedBytes(n.Size, rows[store.Key{Group: g, Member: c.Member}])}}, least)
	})
	for g, s := range v.AllStopped() {
		u.Add(traffic.GroupLoad{Group: g, Load: traffic.Load{Bytes: rows[store.Key{Group: g, Member: s.Member}]}}, least)
	}
	v.Close()
	now := h.exec.Monotonic()
	exact := func(rate float64) float64 { return math.Round(rate*1024) / 1024 } // so that the sum does not depend on the order
	for _, m := range loaded {
		if g := m.spec.Group; !g.IsCatalog() {
			commands, queries := m.traffic.Rates(now)
			u.Add(traffic.GroupLoad{Group: g, Load: traffic.Load{Bytes: placedBytes(m.applier.Snapshots.SnapshotSize(), m.disk.RowBytes()), Commands: exact(commands), Queries: exact(queries)}}, least)
		}
	}
	return u
}

// Size returns about how many bytes another member of a group has to get from this node's. It returns false if no member runs here.
func (h *Directory) Size(g ident.GroupID) (int64, bool) {
	m, u := h.find(g)
	switch {
	case u != nil:
		return u.Size + h.disk.RowBytes(g, u.Common.Member), true
	case m == nil || m.published().Failed != nil:
		return 0, false
	}
	return m.applier.Snapshots.StoredBytes() + m.applier.Snapshots.LogBytes(), true
}

// LogEnd is LogEnds for one member, without what is durable. It returns the zero value for a member that LogEnds leaves out.
func (h *Directory) LogEnd(ctx context.Context, g ident.GroupID) (end LogEnd) {
	if m, u := h.find(g); u != nil && !u.Common.Changing {
		end = LogEnd{Last: u.Last(), Config: u.ConfigIndex, Member: u.Common.Member}
	} else if m != nil {
		end, _ = ask(ctx, m.loop, func() (LogEnd, error) {
			if !m.running() {
				return LogEnd{}, nil
			}
			return LogEnd{Last: m.core.LastIndex(), Config: m.core.ConfigIndex(), Member: m.spec.Member}, nil
		})
	}
	return end
}
