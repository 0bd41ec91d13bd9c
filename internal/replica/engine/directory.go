package engine

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/engine/traffic"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// roster knows which members in memory are awake, have failed or differ from others, and how many lead. All others just sleep, and may be very
// many. So whoever looks at a node again and again does not have to go through them.
type roster struct {
	mu      sync.Mutex
	active  map[ident.GroupID]*member
	leaders int // without the catalog and groups that have ended
}

// setInfo publishes what others may know about the member, and returns what was published before.
func (m *member) setInfo(info *Info) (before *Info) {
	r := &m.host.Directory.roster
	r.mu.Lock()
	defer r.mu.Unlock()
	before = m.info.Swap(info)
	r.update(m)
	return before
}

// list is called when a member was added to shared.members, or has left it.
func (r *roster) list(m *member, listed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	m.listed = listed
	r.update(m)
}

func (r *roster) update(m *member) {
	info, g := m.info.Load(), m.spec.Group
	if m.listed && (!info.Asleep || info.hasTrouble()) {
		r.active[g] = m
	} else if r.active[g] == m {
		delete(r.active, g)
	}
	if leads := m.listed && info.Role == consensus.Leader && !info.Ended() && !g.IsCatalog(); leads != m.counted {
		if m.counted = leads; leads {
			r.leaders++
		} else {
			r.leaders--
		}
	}
}

// count returns how many members in memory lead, and how many are awake.
func (r *roster) count() (leaders, awake int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range r.active {
		if !m.info.Load().Asleep {
			awake++
		}
	}
	return r.leaders, awake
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
	h.roster.mu.Lock()
	v.Close()
	out = h.roster.appendIf(out, keep)
	h.roster.mu.Unlock()
	return sortedByGroup(out)
}

// LeadingIf is ActiveIf for the members that lead. It does not visit stopped members, which are all members after a damaged log, so it is
// cheap enough for each heartbeat.
func (h *Directory) LeadingIf(keep func(*Info) bool) []Info {
	h.roster.mu.Lock()
	out := h.roster.appendIf(nil, func(info *Info) bool { return info.Role == consensus.Leader && keep(info) })
	h.roster.mu.Unlock()
	return sortedByGroup(out)
}

// appendIf needs the roster's lock.
func (r *roster) appendIf(out []Info, keep func(*Info) bool) []Info {
	for _, m := range r.active {
		if info := m.info.Load(); keep(info) {
			out = append(out, *info)
		}
	}
	return out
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
	// Boot is for the caller, which may add an entry that identifies the process.
	Boot uint64 `msgpack:"b,omitempty"`
}

// LogEnds returns how far the log of each member of this node goes. It wakes no group. A member that is still being loaded, is held, or has
// failed, is left out.
func (h *Directory) LogEnds(ctx context.Context) (map[ident.GroupID]LogEnd, error) {
	all := make(map[ident.GroupID]LogEnd)
	for _, l := range h.loops {
		_, err := ask(ctx, l, func() (none struct{}, _ error) {
			for _, m := range l.inOrder() {
				if m.running() {
					s := m.core.Status()
					all[m.spec.Group] = LogEnd{Last: m.core.LastIndex(), Config: m.core.ConfigIndex(), Durable: s.Durable, DurableTerm: s.DurableTerm, Member: m.spec.Member}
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
			all[g] = LogEnd{Last: n.Last(), Config: n.ConfigIndex, Member: c.Member, Tail: n.Tail > 0}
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
	rows := h.allRowBytes()
	u.RowReserve, u.HasRows, u.RefusesMoves = rowstore.Reserve(u.Disk), len(rows) > 0, h.disk.Rows.RefusesMoves()
	v := h.members.View()
	loaded := v.Loaded()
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
		return u.Size + h.rowBytes(g, u.Common.Member), true
	case m == nil || m.info.Load().Failed != nil:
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
