package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

const (
	boxType, keyIndex = "box", "key"
	boxNames, boxKeys = 8, 6
	// Only the first names end, so that the others live long enough to be in backups and in old copies of the catalog.
	endingNames = 4
)

// A box is an object that its first write creates. It remembers all writes, and may have a unique key.
type box struct {
	Writes []uint64
	Key    string
	KeyBy  uint64 // the write that has set Key
}

// A boxWrite is the argument of the only command.
type boxWrite struct {
	ID            uint64
	Key           string
	SetsKey, Ends bool
}

// A boxReply is the state of a box after a call.
type boxReply struct {
	Box   box
	Group ident.GroupID
	Ended bool
	Ran   int64 // the true time at which the group ran the call
}

// boxApp is the application of a run.
type boxApp struct {
	boxes group.Type
	write *group.Operation[box, boxWrite, boxReply]
	read  *group.Operation0[box, boxReply]
	owner func(context.Context, group.Caller, string) (group.Hit[box], bool, error)
}

func (r *runbookRun) defineBoxes() *boxApp {
	boxes := group.DefineObject(boxType, func() *box { return new(box) }).OnDemand(group.OnDemand{})
	byKey := group.GlobalStateIndex(boxes, keyIndex, func(b box) string { return b.Key }).
		Unique().Where(func(b box) bool { return b.Key != "" })
	write := group.CommandWithMeta(boxes, "write", func(m group.Meta, b *box, w boxWrite) (boxReply, error) {
		b.Writes = append(b.Writes, w.ID)
		if w.SetsKey && w.Key != b.Key {
			b.Key, b.KeyBy = w.Key, w.ID
		}
		reply := boxReply{Box: *b, Group: m.Group, Ended: w.Ends, Ran: r.now}
		if w.Ends {
			r.history.mayEnd(reply)
			group.End(m)
		}
		return reply, nil
	})
	read := group.Query0WithMeta(boxes, "read", func(m group.Meta, b *box) (boxReply, error) {
		return boxReply{Box: *b, Group: m.Group, Ran: r.now}, nil
	})
	return &boxApp{boxes: boxes, write: write, read: read, owner: byKey.Get}
}

func boxName(i int) string { return fmt.Sprint("box", i) }
func boxKey(i int) string  { return fmt.Sprint("key", i) }

func (r *runbookRun) startCallers() {
	r.calling = true
	for _, m := range r.machines {
		r.keepCalling(m)
	}
}

// keepCalling starts calls on a machine at random times. A call that hangs does not delay the next one.
func (r *runbookRun) keepCalling(m *machine) {
	r.after(time.Duration(r.about(r.plan.think)), func() {
		if !r.calling || m.node.gone {
			return
		}
		r.startCall(m, func(ctx context.Context) { r.callAnything(ctx, m) })
		r.keepCalling(m)
	})
}

// startCall gives a caller three seconds on a machine, if that is running.
func (r *runbookRun) startCall(m *machine, call func(context.Context)) {
	if !m.serves() {
		return
	}
	m.run(func(p *process, _ *fleet.Node) {
		ctx, cancel := scheduler.WithTimeout(context.Background(), p, 3*time.Second)
		defer cancel()
		call(ctx)
	}, func() {})
}

// callAnything makes one call. It may fail, because the checks only judge answers.
func (r *runbookRun) callAnything(ctx context.Context, m *machine) {
	i, kind := r.random.IntN(boxNames), r.random.IntN(100)
	switch name := boxName(i); {
	case kind < 35:
		_, _ = r.readBox(ctx, m, name)
	case kind < 55:
		_ = r.writeBox(ctx, m, name, boxWrite{SetsKey: true, Key: boxKey(r.random.IntN(boxKeys))})
	case kind < 85:
		_ = r.writeBox(ctx, m, name, boxWrite{Ends: i < endingNames && r.chance(25)})
	case kind < 98:
		_, _ = r.listBoxes(ctx, m, r.chance(50))
	default:
		r.checkVersion(ctx, m)
	}
}

func (r *runbookRun) beginCall(m *machine) boxCall {
	return boxCall{node: m.node.id, blind: r.blind[m], began: r.now}
}

func (r *runbookRun) writeBox(ctx context.Context, m *machine, name string, w boxWrite) error {
	call := r.beginCall(m)
	w.ID = r.newID()
	r.history.blindWrites[w.ID] = call.blind
	r.result.Commands++
	var opts []group.CallOption
	if name == boxName(0) { // an idempotency key makes it linger after its end
		opts = append(opts, group.WithKey(fmt.Sprint(w.ID)))
	}
	reply, err := r.app.write.Call(ctx, m.api, name, w, opts...)
	switch {
	case err == nil:
		r.result.Acknowledged++
		r.record(boxAnswer{boxCall: call, boxReply: reply, name: name, write: w.ID})
	case group.OutcomeOf(err) == group.Unknown:
		r.result.Unknown++
	default:
		r.result.Refused++
		r.history.refused[w.ID] = err
	}
	if err != nil {
		r.logf("runbook: write %+v to %s through node %d: %v", w, name, m.node.id, err)
	}
	return err
}

func (r *runbookRun) readBox(ctx context.Context, m *machine, name string) (box, error) {
	call := r.beginCall(m)
	reply, err := r.app.read.Call(ctx, m.api, name)
	if err == nil {
		r.result.Reads++
		r.record(boxAnswer{boxCall: call, boxReply: reply, name: name})
	}
	return reply.Box, err
}

func (r *runbookRun) record(a boxAnswer) {
	a.ended = r.now
	if len(a.Box.Writes) == 0 {
		a.Group = 0 // the box is absent, even if a group that lingers says so
	}
	r.logf("runbook: %v", &a)
	r.history.answers[a.name] = append(r.history.answers[a.name], &a)
}

// listBoxes calls GroupNames, or ListGroups if the list may lag.
func (r *runbookRun) listBoxes(ctx context.Context, m *machine, mayLag bool) (names []string, err error) {
	l := boxListing{boxCall: r.beginCall(m), knows: r.now}
	if mayLag {
		l.knows = min(r.now, r.history.firstLoss) - int64(3*time.Second)
		names, err = groupsListed(ctx, m.api)
	} else {
		names, err = m.api.GroupNames(ctx, boxType, group.Filter{}, 1000)
	}
	if err == nil {
		r.result.Counts[listings]++
		l.ended, l.names = r.now, slices.Clone(names)
		r.history.listings = append(r.history.listings, l)
	}
	return names, err
}

func groupsListed(ctx context.Context, api *fleet.Node) (names []string, err error) {
	groups, err := api.ListGroups(ctx, fleet.GroupFilter{Type: boxType}, "", 1000)
	for _, g := range groups {
		names = append(names, g.Name)
	}
	return names, err
}
