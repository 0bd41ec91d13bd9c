package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
)

// rooms are groups that their first command creates. Visitors enter a room, look who is
// there, and leave. The last one ends the group. The checks are that a room has one group at
// a time, that no command is applied twice, in the same or in the next group of the room, and
// that visitors are in the room while they should be. One room has few visitors, and they stay
// until the group ends because nobody uses it.
type rooms struct {
	f           *fleetRun
	names       []*name
	kind        *group.Definition[roomState]
	enter, left *group.Operation[roomState, visit, bool]
	look        *group.Operation[roomState, group.None, []uint64]
	place       *group.Operation0[roomState, roomPlace]

	applied map[uint64]roomPlace            // where each command was applied first
	newest  map[string]roomPlace            // the last command of each room
	known   map[string]roomPlace            // the last one that was acknowledged
	places  map[ident.GroupID][]loggedPlace // of all commands
	numbers map[uint64]int                  // of the groups, in their order
	ended   map[uint64]bool
	refused map[uint64]bool // commands that are never applied

	watchers []*roomWatcher
}

const (
	roomUnused = 10 * time.Second // after which a room ends
	quietRoom  = "room2"
)

// EndedRooms caps the retries by ID that are refused because their group has ended without applying them. Its Reason
// and Of are names in Result.Counts.
var EndedRooms = driver.Allowance{
	Reason: "repeat in a room that has ended", Of: "repeat in a room", Burst: 20, PerMille: 400,
}

// roomState is the state of a room.
type roomState struct {
	Group   uint64 // tells the groups of a room apart; 0 before the first command
	Count   uint64 // of commands
	Present []uint64
}

// roomPlace is a position in the log of a room's group. It is zero before the first command.
type roomPlace struct{ Group, Count uint64 }

// loggedPlace is a place with the index of its entry.
type loggedPlace struct {
	roomPlace
	index uint64
}

// visit is the argument of the commands.
type visit struct {
	Room            string
	Command, Person uint64
}

func (f *fleetRun) newRooms() *rooms {
	r := &rooms{
		f: f, applied: make(map[uint64]roomPlace), newest: make(map[string]roomPlace), known: make(map[string]roomPlace), numbers: make(map[uint64]int),
		ended: make(map[uint64]bool), refused: make(map[uint64]bool), places: make(map[ident.GroupID][]loggedPlace),
	}
	o := group.OnDemand{Replicas: 3, RemoveAfter: roomUnused}
	if f.plan.Faults&(Jump|Expire) != 0 {
		o.RemoveAfter = 0 // if most clocks leap forward, groups end too early
	}
	r.kind = group.Define("room", func() *roomState { return new(roomState) }).OnDemand(o)
	r.enter = group.CommandWithMeta(r.kind, "enter", func(m group.Meta, s *roomState, v visit) (bool, error) {
		r.apply(m, s, v)
		s.Present = append(s.Present, v.Person)
		return true, nil
	})
	r.left = group.CommandWithMeta(r.kind, "leave", func(m group.Meta, s *roomState, v visit) (bool, error) {
		r.apply(m, s, v)
		i := slices.Index(s.Present, v.Person)
		if i >= 0 {
			s.Present = slices.Delete(s.Present, i, i+1)
		}
		if len(s.Present) == 0 {
			r.ended[s.Group] = true
			group.End(m)
		}
		return i >= 0, nil
	})
	r.look = group.Query(r.kind, "look", func(s *roomState, _ group.None) ([]uint64, error) { return s.Present, nil })
	r.place = group.Query0(r.kind, "place", func(s *roomState) (roomPlace, error) { return roomPlace{s.Group, s.Count}, nil })
	return r
}

// apply checks a command that a member applies.
func (r *rooms) apply(m group.Meta, s *roomState, v visit) {
	f := r.f
	f.result.Checked++
	f.mayAct(v.Room, "applies a command")
	if s.Group == 0 {
		s.Group = mix(mix(mix(0, v.Command), m.Index), uint64(m.Time.UnixNano()))
	}
	s.Count++
	at := roomPlace{s.Group, s.Count}
	if was, again := r.applied[v.Command]; again {
		if was != at {
			f.violate(Once, "command %d of room %s is applied at %+v and at %+v", v.Command, v.Room, was, at)
		}
		return // by another member
	}
	r.applied[v.Command], r.places[m.Group] = at, append(r.places[m.Group], loggedPlace{at, m.Index})
	switch newest := r.newest[v.Room].Group; {
	case r.refused[v.Command]:
		f.violate(Refused, "command %d of room %s was refused, and is applied", v.Command, v.Room)
	case r.ended[s.Group]:
		f.violate(Apart, "command %d of room %s is applied after the end of the group", v.Command, v.Room)
	case newest != s.Group && newest != 0 && !r.ended[newest]:
		f.violate(Apart, "room %s has two groups", v.Room)
	case newest != s.Group:
		r.numbers[s.Group] = len(r.numbers) + 1
		f.result.Counts["rooms"]++
	}
	r.newest[v.Room] = at
}

// gone records that the catalog has removed the group of a room.
func (r *rooms) gone(room string) {
	if group := r.newest[room].Group; group != 0 && !r.ended[group] {
		r.ended[group] = true
		r.f.result.Counts["rooms that nobody used"]++
	}
}

// open lets visitors come until the faults end.
func (r *rooms) open() {
	for i := range 3 {
		r.names = append(r.names, &name{text: fmt.Sprint("room", i)})
	}
	for range 4 {
		r.later()
	}
	for range roomWatchers {
		r.f.after(r.f.pause(), r.watch)
	}
}

func (r *rooms) later() {
	r.f.after(r.f.pause()+time.Duration(r.f.about(300*time.Millisecond+r.f.plan.leisure)), func() {
		m := r.f.anyServing()
		switch {
		case r.f.healing:
		case m == nil || r.f.fleetID == 0:
			r.later()
		default:
			room := r.names[r.f.random.IntN(2)].text
			if r.f.chance(1) {
				room = quietRoom
			}
			r.f.open++
			r.visit(m, room, func() { r.f.open--; r.later() })
		}
	})
}

// visit enters a room, looks who is there, and leaves, each time through another node.
func (r *rooms) visit(m *machine, room string, then func()) {
	person, began := r.f.newID(), r.f.now
	r.command(m, r.enter, visit{room, r.f.newID(), person}, func(entered bool) {
		leave := func() {
			if room == quietRoom {
				then()
				return
			}
			r.command(nil, r.left, visit{room, r.f.newID(), person}, func(left bool) { then() })
		}
		if !entered {
			leave() // nobody knows whether the visitor is in
			return
		}
		r.see(room, person, began, leave)
	})
}

// see checks that a person is in a room, unless the room may have ended since the visit began.
func (r *rooms) see(room string, person uint64, began int64, then func()) {
	m := r.f.anyServing()
	if m == nil {
		then()
		return
	}
	m.run(func(p *process, api *fleet.Node) {
		ctx, cancel := r.f.clientTime(p)
		defer cancel()
		if present, err := r.look.Call(ctx, api, room, group.None{}); err == nil && !slices.Contains(present, person) && r.f.now-began < int64(roomUnused/2) {
			r.f.violate(Fresh, "%d has entered room %s, and %v are there", person, room, present)
		} else if err != nil {
			r.checkError("a look at", room, err)
		}
	}, then)
}

// command sends a command with all its retries, and tells then whether it was acknowledged. m may be nil.
func (r *rooms) command(m *machine, o *group.Operation[roomState, visit, bool], v visit, then func(done bool)) {
	r.try(m, o, v, group.CommandID{}, 0, then)
}

func (r *rooms) try(m *machine, o *group.Operation[roomState, visit, bool], v visit, id group.CommandID, retries int, then func(done bool)) {
	f := r.f
	if m == nil {
		m = f.anyServing()
	}
	if m == nil {
		f.after(100*time.Millisecond, func() { r.try(nil, o, v, id, retries, then) })
		return
	}
	var opts []group.CallOption
	if !id.IsZero() {
		opts = append(opts, group.WithCommandID(id))
	}
	outcome, expired := group.Unknown, false
	m.run(func(p *process, api *fleet.Node) {
		ctx, cancel := f.clientTime(p)
		defer cancel()
		_, err := o.Call(ctx, api, v.Room, v, opts...)
		if err == nil {
			outcome = group.Final
			at, applied := r.applied[v.Command]
			if !applied {
				f.violate(Kept, "command %d of room %s was acknowledged and never applied", v.Command, v.Room)
			}
			if was := r.known[v.Room]; r.numbers[at.Group] > r.numbers[was.Group] || at.Group == was.Group && at.Count > was.Count {
				r.known[v.Room] = at
			}
			return
		}
		if !id.IsZero() && errors.Is(err, errortable.ErrEndedWithoutID) {
			f.result.Counts[EndedRooms.Reason]++ // refuse checks that the command is never applied
		} else {
			r.checkError("a command of", v.Room, err)
		}
		var failed *group.CallError
		if !errors.As(err, &failed) {
			return
		}
		outcome, expired = failed.Outcome, errors.Is(err, group.ErrSessionExpired)
		if id.IsZero() {
			id = failed.CommandID
		}
		if outcome == group.NotProposed {
			r.refuse(v)
		}
	}, func() {
		switch {
		case outcome == group.Final:
			then(true)
		case outcome == group.NotProposed || expired || id.IsZero() || retries == 20:
			then(false)
		default:
			f.result.Counts[EndedRooms.Of]++
			f.after(time.Duration(f.about(time.Second)), func() { r.try(nil, o, v, id, retries+1, then) })
		}
	})
}

func (r *rooms) refuse(v visit) {
	r.refused[v.Command] = true
	if at, applied := r.applied[v.Command]; applied {
		r.f.violate(Refused, "command %d of room %s is refused, and was applied at %+v", v.Command, v.Room, at)
	}
}

// checkError checks that a call failed for lack of time, and not because a group has ended.
func (r *rooms) checkError(call, room string, err error) {
	if errors.Is(err, group.ErrNoGroup) && group.OutcomeOf(err) != group.Unknown || errors.Is(err, group.ErrWrongType) {
		r.f.violate(Heals, "%s room %s fails: %v", call, room, err)
	}
}

// visitAll visits a room through each node when all is well. Nothing may fail.
func (r *rooms) visitAll() error {
	return r.f.through(r.f.machines, func(ctx context.Context, m *machine, api *fleet.Node) error {
		for _, o := range []*group.Operation[roomState, visit, bool]{r.enter, r.left} {
			v := visit{r.names[0].text, r.f.newID(), uint64(m.node.id)}
			if _, err := o.Call(ctx, api, v.Room, v); err != nil {
				return fmt.Errorf("a visit of %s fails: %w", v.Room, err)
			}
			if err := scheduler.Sleep(ctx, m.node.process, time.Millisecond); err != nil {
				return err
			}
		}
		return nil
	})
}
