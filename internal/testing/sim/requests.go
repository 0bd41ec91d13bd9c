package sim

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
)

// Some commands ask for more than a change of the state: for a timer, for an effect, or for the
// end of their group. The first 8 bytes of a command say what it asks for. The first member
// that applies it records this in the history, which then knows what must happen.

// request is what a command asks for.
type request uint8

const (
	nothing request = iota
	setTimer
	cancelTimer
	doEffect
	cancelEffect
	endGroup
	endGroupLater // by a timer
	setLateTimer  // see tryTimer
)

// The first 8 bytes of a command: its request, whether a timer runs it, and its number.
const (
	requestShift = 56
	byTimer      = 1 << 55
	numberMask   = 1<<requestShift - 1
)

func (r request) of(number uint64) uint64 { return uint64(r)<<requestShift | number }

// drawRequest draws what a client's command asks for.
func (w *world) drawRequest() request {
	if w.healing && w.lateTimer {
		return setLateTimer
	}
	switch k := w.random.IntN(100); {
	case k < 12:
		return setTimer
	case k < 15:
		return cancelTimer
	case k < 19:
		return doEffect
	case k < 21:
		return cancelEffect
	case k < 22 && w.mayEnd():
		w.ending++
		return pick(w.random, endGroup, endGroupLater)
	}
	return nothing
}

// mayEnd reports whether a group may end itself: another one then gets its name.
func (w *world) mayEnd() bool {
	return w.fleet == nil && !w.plan.objects() && w.has(Recreate) && len(w.groups)+w.ending < len(w.histories)
}

// What requests are about. There are few names and keys, so that they are often replaced and
// canceled.
var (
	requestNames = [...]string{"a", "b"}
	requestKeys  = [...]string{"1", "2", "3"}
	timerDelays  = [...]time.Duration{
		-time.Second, 0, 0, time.Millisecond, 20 * time.Millisecond, 100 * time.Millisecond, 300 * time.Millisecond, time.Second,
		time.Second, 3 * time.Second, 6 * time.Second,
	}
	// What the commands of timers ask for.
	timerRequests = [...]request{nothing, nothing, nothing, nothing, setTimer, cancelTimer, doEffect, cancelEffect}
)

// pendingTimer is a timer that must fire.
type pendingTimer struct {
	at        int64
	name, key string
	command   uint64
	set       moment
}

// moment identifies an entry, also in a group that continues the history of another one.
type moment struct {
	index uint64
	time  int64
}

func (t *pendingTimer) before(other *pendingTimer) bool {
	return cmp.Or(cmp.Compare(t.at, other.at), cmp.Compare(t.name, other.name), cmp.Compare(t.key, other.key)) < 0
}

// sideEffect is an effect that a command has asked for.
type sideEffect struct {
	number    uint64 // of the command
	name, key string
	group     *groupModel // that asked for it
	index     uint64      // of the entry
	id        string      // with which it runs
	canceled  bool
	succeeded leadership // the last one that saw it succeed; zero: none
	removed   uint64     // the first term that began when its removal was committed
}

// requested is what the commands of a history have asked for.
type requested struct {
	timers  []pendingTimer
	effects []*sideEffect // by age
	ended   uint64        // number of the command that ended the group; 0: none
}

// onTime checks that a command is applied at the right time: after all timers that are due at
// its entry, or as the first of these. Timers that were set at the same entry wait for the next.
func (h *history) onTime(m *machineState, meta group.Meta, command uint64) {
	w, now := m.n.w, moment{meta.Index, meta.Time.UnixNano()}
	var due *pendingTimer
	for i := range h.timers {
		if t := &h.timers[i]; t.at <= now.time && t.set != now && (due == nil || t.before(due)) {
			due = t
		}
	}
	switch {
	case h.ended != 0:
		w.violate(Ended, "history %d: node %d applies command %x at %d, and number %d ended the group", h.ordinal, m.n.id, command, meta.Index, h.ended)
	case command&byTimer != 0 && (due == nil || due.command != command):
		w.violate(Punctual, "history %d: node %d fires %x at entry %d, time %d; due is %+v of %+v", h.ordinal, m.n.id, command, meta.Index, now.time, due, h.timers)
	case command&byTimer != 0:
		w.result.Counts["timers fired"]++
		h.cancelTimer(due.name, due.key)
	case due != nil && w.fleet == nil: // a fleet may open a closed group and command it in one entry
		w.violate(Punctual, "history %d: node %d applies a command at entry %d, time %d, before the timer %+v", h.ordinal, m.n.id, meta.Index, now.time, *due)
	}
}

func (h *history) cancelTimer(name, key string) {
	for i := range h.timers {
		if t := &h.timers[i]; t.name == name && t.key == key {
			h.timers = append(h.timers[:i], h.timers[i+1:]...)
			return
		}
	}
}

func (h *history) cancelEffect(name, key string) {
	for _, e := range h.effects {
		if e.name == name && e.key == key {
			e.canceled = true
		}
	}
}

// request carries out what a command asks for. first is true for the first member that applies it.
func (m *machineState) request(meta group.Meta, command uint64, o outbox.Outbox, first bool) {
	r, h, x := request(command>>requestShift), m.history, mix(m.count, command)
	if r == nothing {
		return
	}
	name, key := requestNames[x%2], requestKeys[x>>1%3]
	at := meta.Time.Add(timerDelays[x>>16%uint64(len(timerDelays))])
	schedule := func(name, key string, then request) error {
		fires := then.of(byTimer | m.count)
		if first {
			h.cancelTimer(name, key)
			h.timers = append(h.timers, pendingTimer{at.UnixNano(), name, key, fires, moment{meta.Index, meta.Time.UnixNano()}})
		}
		return o.Schedule(name, key, at, binary.LittleEndian.AppendUint64(nil, fires))
	}
	var err error
	switch r {
	case setTimer:
		err = schedule(name, key, timerRequests[x>>8%uint64(len(timerRequests))])
	case setLateTimer:
		at = meta.Time.Add(lateTimer)
		err = schedule(name, key, nothing)
	case endGroupLater: // the second timer is due then too, and must not fire
		err = errors.Join(schedule("a", key, endGroup), schedule("b", key, nothing))
	case cancelTimer:
		if first {
			h.cancelTimer(name, key)
		}
		o.CancelTimer(name, key)
	case doEffect:
		if first {
			h.cancelEffect(name, key)
			h.effects = append(h.effects, &sideEffect{number: m.count, name: name, key: key, group: h.group, index: meta.Index})
			m.n.w.result.Counts["effects"]++
		}
		err = o.Do(name, key, binary.LittleEndian.AppendUint64(nil, m.count))
	case cancelEffect:
		if first {
			h.cancelEffect(name, key)
		}
		o.CancelEffect(name, key)
	case endGroup:
		if first {
			h.ended = m.count
			m.n.w.succeed(h.group)
		}
		o.End()
	}
	if err != nil {
		m.n.w.violate(Bounded, "history %d: node %d refuses what command %x asks for: %v", h.ordinal, m.n.id, command, err)
	}
}

// succeed removes a group that has ended itself, and gives its name to another one.
func (w *world) succeed(g *groupModel) {
	w.after(time.Duration(w.about(time.Second)), func() {
		switch {
		case g.removed:
		case w.degraded || w.electing:
			w.succeed(g)
		default:
			w.result.Counts["ended"]++
			w.ending--
			w.removeGroup(g)
			w.addGroup(g.name)
		}
	})
}

// Act runs an effect for the engine. It takes a while, and sometimes fails.
func (m *machineState) Act(ctx context.Context, _ group.Caller, action, id string, arg []byte) error {
	n, h, w := m.n, m.history, m.n.w
	if w.fleet != nil {
		w.mayAct(h.name, "runs an effect")
		return nil // only simulated groups know who leads, and so who may run an effect
	}
	w.result.Checked++
	number := binary.LittleEndian.Uint64(arg)
	i := slices.IndexFunc(h.effects, func(e *sideEffect) bool { return e.number == number })
	if i < 0 {
		w.violate(Acted, "history %d: node %d runs an effect of command %d, and no committed command asked for it", h.ordinal, n.id, number)
		return nil
	}
	e := h.effects[i]
	now := h.leadership(n)
	pending, err := n.host.Reports.Pending(h.group.id, math.MaxInt)
	switch {
	case err != nil || !slices.ContainsFunc(pending.OldestEffects, func(p applier.PendingEffect) bool { return p.ID == id }):
		w.violate(Acted, "history %d: node %d runs effect %d (%s), which is not pending there: %+v, %v", h.ordinal, n.id, number, id, pending, err)
	case e.group == h.group && e.index > e.group.committed:
		w.violate(Acted, "history %d: node %d runs an effect of entry %d, and only %d is committed", h.ordinal, n.id, e.index, e.group.committed)
	case e.id != "" && e.id != id:
		w.violate(Acted, "history %d: node %d runs effect %d as %s, it ran as %s", h.ordinal, n.id, number, id, e.id)
	case now.by == nil || ctx.Err() != nil:
		w.violate(Acted, "history %d: node %d runs effect %d and does not lead: %v", h.ordinal, n.id, number, ctx.Err())
	case e.succeeded == now:
		w.violate(Acted, "history %d: node %d runs effect %d again, which succeeded here in term %d", h.ordinal, n.id, number, now.term)
	case e.removed != 0 && now.term >= e.removed:
		w.violate(Acted, "history %d: node %d runs effect %d in term %d, and it was removed before term %d", h.ordinal, n.id, number, now.term, e.removed)
	}
	for _, other := range h.effects {
		if other != e && other.id == id {
			w.violate(Acted, "history %d: effects %d and %d both run as %s", h.ordinal, other.number, number, id)
		}
	}
	e.id = id
	w.result.Counts["effects run"]++
	if err := scheduler.Sleep(ctx, n.process, time.Duration(w.about(5*time.Millisecond))); err != nil {
		return err
	}
	if !w.healing && w.chance(30) {
		return errors.New("it failed")
	}
	e.succeeded = now
	return nil
}

// leadership returns how a node leads the history's group; the zero value if it does not.
func (h *history) leadership(n *node) leadership {
	if info, ok := n.host.Directory.Info(h.group.id); ok && info.Role == consensus.Leader {
		return leadership{n, info.Member, n.boot, info.Term}
	}
	return leadership{}
}

// noteRemoved looks for effects whose removal is committed when a new term begins: the leader of
// that term must not run them.
func (h *history) noteRemoved(term uint64) {
	for _, n := range h.group.w.nodes {
		if !n.up || n.host == nil || n.disk.dying {
			continue
		}
		applied, _, err := n.host.Calls.Applied(h.group.id)
		if err != nil {
			continue
		}
		pending, err := n.host.Reports.Pending(h.group.id, math.MaxInt)
		if err != nil {
			continue
		}
		has := make(map[string]bool)
		for _, e := range pending.OldestEffects {
			has[e.ID] = true
		}
		for _, e := range h.effects {
			if e.removed == 0 && e.id != "" && applied >= e.index && !has[e.id] {
				e.removed = term
			}
		}
	}
}

// unfinished describes what the history's group still has to do; an empty string means nothing.
func (h *history) unfinished() string {
	if len(h.timers) > 0 {
		return fmt.Sprintf("its timers do not fire: %+v", h.timers)
	}
	for _, e := range h.effects {
		if !e.canceled && e.succeeded.by == nil {
			return fmt.Sprintf("an effect did not succeed: %+v", *e)
		}
	}
	for _, n := range h.group.w.nodes {
		if p, err := n.host.Reports.Pending(h.group.id, math.MaxInt); err == nil && (p.Timers > 0 || p.Effects > 0) {
			return fmt.Sprintf("node %d still has pending %+v", n.id, p)
		}
	}
	return ""
}
