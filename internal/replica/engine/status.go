package engine

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/timing"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/engine/resting"
	"github.com/raftfleet/raftfleet/internal/replica/engine/roster"
	"github.com/raftfleet/raftfleet/internal/replica/engine/traffic"
	"github.com/raftfleet/raftfleet/internal/replica/engine/trouble"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// Info is what a member publishes about itself after each change.
type Info = roster.Info

// Info returns what this node's member of a group last published. It waits for nothing.
func (h *Directory) Info(g ident.GroupID) (Info, bool) {
	v := h.members.View()
	found, u := v.Find(g)
	m := asMember(found)
	stopped := v.Stopped(g)
	v.Close()
	switch {
	case m != nil:
		return *m.published(), true
	case u != nil:
		return h.infoOf(g, u), true
	case stopped != nil:
		return stoppedInfo(g, stopped), true
	}
	return Info{}, false
}

// infoOf returns the Info of an unloaded member.
func (h *Directory) infoOf(g ident.GroupID, u *residency.Unloaded) Info {
	c, voters := u.Common, u.AppendVoters(make([]consensus.Member, 0, 9))
	info := Info{
		Group: g, Name: u.Name, Type: c.Type, Member: c.Member, Term: c.Term, ConfigIndex: u.ConfigIndex,
		Asleep: true, Unloaded: true, OnlyVoter: len(voters) == 1, Sealed: c.Sealed,
	}
	if c.Leads() {
		info.LacksQuorum = !h.health.peers.Tally(voters).Quorum()
		if !info.LacksQuorum {
			info.Role, info.Leader = consensus.Leader, h.node
		}
	} else if c.LeaderNode != 0 && h.health.peers.Runs(c.LeaderNode, c.LeaderBoot) {
		info.Leader = c.LeaderNode
	}
	return info
}

// reportUnloaded tells HostConfig.OnChange what stays of a member.
func (h *Directory) reportUnloaded(g ident.GroupID, u *residency.Unloaded) {
	if h.config.OnChange != nil {
		h.config.OnChange(h.infoOf(g, u))
	}
}

// LoadedIf lists the members in memory and the stopped ones for which keep returns true, by GroupID. The others have not failed, and those of a catalog are never among them.
func (h *Directory) LoadedIf(keep func(*Info) bool) []Info { return h.infosIf(nil, keep) }

// NotableIf is like LoadedIf, but also has the unloaded members that lead, or whose groups are closed.
func (h *Directory) NotableIf(keep func(*Info) bool) []Info {
	return h.infosIf(func(c *residency.Common) bool { return c.Leads() || c.Sealed != 0 }, keep)
}

// infosIf holds no lock while keep runs. unloaded, which may be nil, chooses among the unloaded members.
func (h *Directory) infosIf(unloaded func(*residency.Common) bool, keep func(*Info) bool) (out []Info) {
	v := h.members.View()
	groups := make([]ident.GroupID, 0, v.Counts().InMemory)
	for _, m := range residency.Loaded[*member](v) {
		groups = append(groups, m.spec.Group)
	}
	for g := range v.AllStopped() {
		groups = append(groups, g)
	}
	if unloaded != nil {
		v.EachUnloaded(func(g ident.GroupID, _ *residency.Numbers, c *residency.Common) {
			if unloaded(c) {
				groups = append(groups, g)
			}
		})
	}
	v.Close()
	slices.Sort(groups)
	var info Info
	for _, g := range groups {
		var here bool
		if info, here = h.Info(g); here && (unloaded != nil || !info.Unloaded) && keep(&info) {
			out = append(out, info)
		}
	}
	return out
}

// Hosted is a member of this node.
type Hosted struct {
	Group  ident.GroupID
	Member ident.MemberID
	Fenced bool
}

// Hosted lists all members in no order. It is much quicker than Infos.
func (h *Directory) Hosted() []Hosted {
	v := h.members.View()
	loaded, all := residency.Loaded[*member](v), make([]Hosted, 0, v.Counts().InMemory+v.Counts().Unloaded)
	v.EachUnloaded(func(g ident.GroupID, _ *residency.Numbers, c *residency.Common) {
		all = append(all, Hosted{Group: g, Member: c.Member})
	})
	for g, s := range v.AllStopped() {
		all = append(all, Hosted{Group: g, Member: s.Member})
	}
	v.Close()
	for _, m := range loaded {
		info := m.published()
		all = append(all, Hosted{info.Group, info.Member, info.Fenced != 0})
	}
	return all
}

// publish stores the member's Info and reports the change, unless a member with a leader only falls asleep, wakes up or is loaded. A leader of a closed group
// always reports: it may have to open it, and have missed that while it had no quorum.
func (m *member) publish() {
	info := &Info{
		Group: m.spec.Group, Name: m.spec.Name, Type: m.spec.Type, Member: m.spec.Member,
		Role: m.core.Role(), Term: m.core.Term(), ConfigIndex: m.core.ConfigIndex(),
		Asleep: m.core.Asleep() || m.turnAt != 0, AwaitsTurn: m.turnAt != 0, OnlyVoter: len(m.core.Configuration().Voters) == 1, Sealed: m.applier.Sealed(), Fenced: m.fenced, Failed: m.failed,
		Config: m.core.Configuration(),
	}
	if id := m.core.Leader(); id == m.core.ID() && id != 0 {
		info.Leader = m.host.node
	} else if id != 0 {
		info.Leader = m.routes.NodeOf(m.core, id)
	}
	info.Unsaved = m.unsaved()
	if m.checksums.audit != nil {
		info.Divided = m.checksums.audit.WhyDivided
	}
	if m.failed != nil {
		info.Role, info.Leader = consensus.Follower, 0
	}
	before := m.setInfo(info)
	if info.Asleep && info.Role == consensus.Leader && !m.stay.examined {
		m.applier.ExamineAsleep()
	}
	if elected := info.Role == consensus.Leader && (before.Role != info.Role || before.Term != info.Term); elected && m.host.config.OnElected != nil {
		m.host.config.OnElected(*info)
	}
	if m.host.config.OnChange != nil && !info.OnlyDozes(before) {
		m.host.config.OnChange(*info)
	}
}

// Status is everything about a member.
type Status struct {
	Info         Info
	Core         consensus.Status
	Config       group.Config
	SnapshotSize int64
	Load         traffic.Load
}

// Status returns everything about this node's member of a group.
func (h *Directory) Status(ctx context.Context, g ident.GroupID) (Status, error) {
	m, u := h.find(g)
	switch {
	case u != nil:
		s, err := h.unloadedStatus(g, u)
		if errors.Is(err, wal.ErrUnavailable) || errors.Is(err, wal.ErrCompacted) { // a newer snapshot has just replaced the log
			s, err = h.unloadedStatus(g, u)
		}
		return s, err
	case m == nil:
		if info, _ := h.Info(g); info.Failed != nil {
			return Status{Info: info}, nil
		}
		return Status{}, noMember(g)
	}
	s, err := ask(ctx, m.loop, func() (Status, error) {
		if m.applier.Unloaded() {
			return Status{}, applier.ErrUnloaded
		}
		s := Status{
			Info: *m.published(), SnapshotSize: m.applier.Snapshots.StoredBytes(),
			Load: m.measured(m.host.exec.Monotonic()),
		}
		if m.onLoop() && m.core != nil { // else it is still being loaded
			s.Core = m.core.Status()
		}
		if c := m.applier.Config(); c != nil {
			s.Config = *c
		}
		return s, nil
	})
	if errors.Is(err, applier.ErrUnloaded) {
		return h.Status(ctx, g)
	}
	return s, err
}

// unloadedStatus returns everything about an unloaded member, and does not load it.
func (h *Directory) unloadedStatus(g ident.GroupID, u *residency.Unloaded) (Status, error) {
	s, err := resting.ReadStatus(&h.disk, g, u)
	if err != nil {
		return Status{}, err
	}
	info, size := h.infoOf(g, u), s.SnapshotSize+h.disk.RowBytes(g, u.Common.Member)
	s.Core.Role, s.Core.Behind = info.Role, h.health.behind.Of(g)
	load := traffic.Load{Bytes: size, Timers: int64(u.Timers)}
	return Status{Info: info, Core: s.Core, Config: s.Config, SnapshotSize: size, Load: load}, nil
}

// Spec returns the description with which a hosted member was started.
func (h *Directory) Spec(g ident.GroupID) (Spec, bool) {
	if s := h.stopped(g); s != nil {
		r, err := h.stoppedRecord(g, s)
		return r.Spec, err == nil
	}
	m, u := h.find(g)
	if m != nil {
		return m.spec, true
	}
	if u != nil {
		r, err := h.recordOf(g, u)
		return r.Spec, err == nil
	}
	return Spec{}, false
}

// IsOpen reports whether this node's member has a state, and is not sealed. It loads no member.
func (h *Calls) IsOpen(g ident.GroupID) (open bool, err error) {
	m, u := h.find(g)
	if u != nil {
		return u.Index > 0 && u.Common.Sealed == 0, nil
	}
	if m != nil {
		err = m.applier.Read(func(s *rsm.State) error {
			open = s.Ready() && s.Index > 0 && s.Sealed == 0
			return nil
		})
	}
	return open, err
}

// Applied returns the last index that this node's member has applied, and the group's time there, 0 if it is not in memory.
func (h *Calls) Applied(g ident.GroupID) (index uint64, time int64, err error) {
	m, u := h.find(g)
	switch {
	case u != nil:
		return u.Index, 0, nil
	case m == nil:
		return 0, 0, h.directory.absence(g)
	}
	err = m.applier.Read(func(s *rsm.State) error { index, time = s.Index, m.applier.Time(); return nil })
	return index, time, err
}

// Pending returns how many timers and effects this node's member of a group has, and at most limit of each. If a command is
// being applied, it waits a moment for its end, and then returns ErrBusy. Of an unloaded member it lists nothing, see LoadPending.
func (h *Reports) Pending(g ident.GroupID, limit int) (applier.Pending, error) {
	m, u := h.find(g)
	switch {
	case u != nil:
		return applier.PendingOnDisk(int(u.Timers), u.Common.TimerTrouble), nil
	case m == nil:
		return applier.Pending{}, h.directory.absence(g)
	}
	return m.applier.Queries.Pending(limit)
}

// LoadPending is Pending, after it has loaded a member that has timers, or that leads and has effects or messages.
func (h *Reports) LoadPending(ctx context.Context, g ident.GroupID, limit int) (applier.Pending, error) {
	for { // the member may be unloaded again before it is asked
		p, err := h.Pending(g, limit)
		lacksTimers := p.Timers+p.FailedTimers > 0 && limit > 0 && len(p.FirstTimers)+len(p.FirstFailed) == 0
		lacksWork := p.Ledger == nil && h.LeadsUnloaded(g) || errors.Is(err, applier.ErrUnloaded)
		if !lacksTimers && !lacksWork {
			return p, err
		}
		m, err := h.loader.loaded(ctx, g)
		if err != nil {
			return applier.Pending{}, err
		}
		m.stay.used.Store(true)
	}
}

// Busiest returns the load of the groups that this node leads, without the catalog. Groups that are not listed count only for the total.
func (h *Reports) Busiest(order traffic.LoadOrder, limit int, listed func(ident.GroupID) bool) traffic.Busiest {
	var out traffic.Busiest
	var led []traffic.GroupLoad
	rows := h.disk.AllRowBytes()
	v := h.members.View()
	loaded := residency.Loaded[*member](v)
	v.EachUnloaded(func(g ident.GroupID, n *residency.Numbers, c *residency.Common) {
		if c.Serves() {
			size := n.Size + rows[store.Key{Group: g, Member: c.Member}]
			led = append(led, traffic.GroupLoad{Group: g, Load: traffic.Load{Bytes: size, Timers: int64(n.Timers)}})
		}
	})
	v.Close()
	slices.SortFunc(loaded, func(a, b *member) int { return cmp.Compare(a.spec.Group, b.spec.Group) }) // the sum of the rates depends on the order
	now := h.exec.Monotonic()
	for _, m := range loaded {
		if info := m.published(); info.Role == consensus.Leader && !info.Ended() && !info.Group.IsCatalog() {
			led = append(led, traffic.GroupLoad{Group: info.Group, Load: m.measured(now)})
		}
	}
	for _, g := range led {
		out.Total.Add(g.Load)
		if out.Keeps(g, order, limit) && listed(g.Group) {
			out.Add(g, order, limit)
		}
	}
	return out
}

// LoadsOf returns the loads of those of some groups that are led here. It loads none of them.
func (h *Reports) LoadsOf(groups []ident.GroupID) (led []traffic.GroupLoad) {
	now := h.exec.Monotonic()
	for _, g := range groups {
		switch m, u := h.find(g); {
		case u != nil && u.Common.Serves():
			led = append(led, traffic.GroupLoad{
				Group: g, Load: traffic.Load{Bytes: u.Size + h.disk.RowBytes(g, u.Common.Member), Timers: int64(u.Timers)},
			})
		case m != nil && m.published().Role == consensus.Leader:
			led = append(led, traffic.GroupLoad{Group: g, Load: m.measured(now)})
		}
	}
	return led
}

func (m *member) measured(now int64) traffic.Load {
	a := &m.applier
	l := traffic.Load{Bytes: a.Snapshots.TotalBytes(), Timers: a.TimerCount()}
	l.Commands, l.Queries = m.traffic.Rates(now)
	return l
}

// SlowestCalls returns the operations whose calls were slowest on this node lately.
func (h *Reports) SlowestCalls(limit int) []timing.Operation { return h.appliers.Timing.Slowest(limit) }

// Troubles returns the troubles of this node's members by kind and group, at most 1000 of each kind.
func (h *Reports) Troubles() []trouble.Trouble { return h.troubles.All(h.exec.Monotonic()) }
