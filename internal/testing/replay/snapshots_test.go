package replay

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/backupcut"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

type backup struct {
	of       *replicaSet
	build    build
	snapshot []byte
}

func (w *world) must(err error) {
	if err != nil {
		w.t.Fatalf("seed %d: %v", w.seed, err)
	}
}

func (w *world) snapshot(s *rsm.State) []byte {
	write, inPlace, err := s.Capture(int(w.version))
	w.must(err)
	b := bytes.NewBuffer(s.Head())
	w.must(write(b))
	w.logf("  snapshot of %s at %d, in place %t: %s", s.Name, s.Index, inPlace, show(b.Bytes()))
	return b.Bytes()
}

// load returns a replica with the state of a snapshot, or nil if its build cannot run that.
func (w *world) load(id program.Identity, index uint64, snapshot []byte) *rsm.State {
	s := new(rsm.State)
	s.Init(id, config, 0, 0)
	var r io.Reader = bytes.NewBuffer(bytes.Clone(snapshot))
	if w.oneIn(2) {
		r = bufio.NewReader(r) // it does not know its length
	}
	if err := s.Restore(r, index); err != nil {
		w.logf("  cannot load: %s", showError(err))
		return nil
	}
	w.logf("  loaded, pristine %t, can end at %d", s.Pristine(), s.Summary().EndsAt)
	return s
}

// restart loads the follower from a snapshot of either replica, and often makes it the leader.
func (g *replicaSet) restart() {
	snapshot := g.snapshot(pick(g.world, g.leader, g.follower))
	if s := g.load(g.follower.Identity, g.follower.Index, snapshot); s != nil {
		g.follower = s
	}
	if g.oneIn(2) {
		g.leader, g.follower = g.follower, g.leader
		g.pass()
	}
}

// A disk has rows that a replica has moved out of memory.
type disk struct {
	*rows.Memory
	id uint64
}

func (d disk) ID() uint64     { return d.id }
func (d disk) Pin() rows.Disk { return d }
func (d disk) Damaged(error)  {}

// spill moves the rows of a replica to its disk, as a stored snapshot does.
func (g *replicaSet) spill() {
	s := pick(g.world, g.leader, g.follower)
	var create func() rows.Disk
	if s.Object.Rows().Total().Rows > 0 {
		create = func() rows.Disk { g.disks++; return disk{new(rows.Memory), g.disks} }
	}
	head, write, _, changes, err := s.CaptureStored(int(g.version), create)
	g.must(err)
	b := bytes.NewBuffer(head)
	g.must(write(b))
	g.logf("  stored snapshot: %s, volatile cut %t", show(b.Bytes()), s.CutIsVolatile())
	if changes == nil {
		return
	}
	stored, all := disk{new(rows.Memory), changes.Disk().ID()}, changes.Rows()
	for _, space := range all.Spaces() {
		for key, value := range all.Scan(space, rows.Range{}) {
			stored.Set(space, key, value)
		}
	}
	changes.Stored(stored)
}

// deploy starts another build. An object's follower sometimes keeps the former one.
func (g *replicaSet) deploy() {
	b := g.build
	switch g.below(8) {
	case 0, 1:
		b.object = b.wrapping != hidden
	case 2:
		b.history, b.tables = pick(g.world, 0, 20*time.Second, time.Hour), !g.oneIn(6)
	case 3:
		b.edition = pick(g.world, rekeyedEdition, alienEdition)
	default:
		b.edition = pick(g.world, firstEdition, secondEdition)
	}
	id, snapshot := g.leader.Identity, g.snapshot(g.leader)
	id.Type = g.typeOf(b)
	g.logf("  deploy %v", b)
	leader := g.load(id, g.leader.Index, snapshot)
	if leader == nil {
		return
	}
	if g.leader, g.build = leader, b; !leader.IsObject() || !g.oneIn(4) {
		g.follower = g.load(id, leader.Index, snapshot)
	}
	if g.oneIn(8) {
		leader.Build.Withhold(fmt.Errorf("not all members can read this build's state: %w", group.ErrStateMismatch))
	}
	if b.edition >= rekeyedEdition { // it is rolled back soon
		g.call()
		g.lead()
		g.query()
		g.listChanges()
		g.deploy()
	}
}

// backUp begins or ends a backup, or takes the group's part of one.
func (g *replicaSet) backUp() {
	if g.oneIn(3) {
		g.cut++
		return
	}
	number := g.cut | 1
	if number > 2 && g.oneIn(4) {
		number -= 2
	}
	state, saved, newest, err := backupcut.AtCut(bytes.NewReader(g.snapshot(g.leader)), number)
	if g.logf("  at cut %d: saved %t, newest %d, %s", number, saved, newest, showError(err)); err != nil {
		return
	}
	snapshot, err := io.ReadAll(state)
	g.must(err)
	g.backups = append(g.backups, backup{g, g.build, snapshot})
	g.readWithoutType(snapshot)
}

// readWithoutType reads a snapshot as the tools for backups do.
func (g *replicaSet) readWithoutType(snapshot []byte) {
	machine := bytes.NewBuffer(snapshot)
	g.must(rsm.SkipHead(machine))
	c, err := rsm.ReadConfig(bytes.NewReader(snapshot))
	g.must(err)
	stored, err := rsm.ReadStored(bytes.NewReader(snapshot), g.name)
	g.must(err)
	g.logf("  backup %s: sessions %d, rows %t, gone %t, whole %t", show(snapshot), c.MaxSessions, stored.HasRows, stored.Gone, stored.Whole)
	for _, l := range slices.Collect(transaction.AllPrepared(stored.Ledger)) {
		changes, err := stored.Commit(&l)
		g.must(err)
		states, err := stored.Machines(machine.Bytes())
		state := states[len(states)-1]
		g.logf("  committed: rows %s, state %s %s, gone %t, counts %v", show(changes), show(state), showError(err), stored.Gone, stored.Counts())
	}
}

// restore replaces the group by a new one that begins with a backup, with a copy of another group, or with its own present state.
func (g *replicaSet) restore() {
	from := pick(g.world, g.backups...)
	if from.of == nil || g.oneIn(2) {
		from = backup{g, g.build, g.snapshot(g.leader)}
	} else if from.of != g && g.oneIn(2) {
		g = from.of
	}
	state, err := rsm.AbortUndecided(bytes.NewReader(from.snapshot), g.name)
	g.must(err)
	state = g.markCopy(state, from.of)
	if g.version >= lingerVersion && g.oneIn(2) {
		if state, err = g.inherit(state, from.build); err != nil {
			g.logf("  cannot inherit: %s", showError(err))
			return
		}
	}
	id := g.newIdentity()
	id.Type, id.Loaded = g.typeOf(from.build), true
	var first rsm.State
	first.Init(id, config, 1, g.now)
	head, err := first.Transplant(state, pick[uint64](g.world, 0, 0, 1))
	g.must(err)
	snapshot, err := io.ReadAll(io.MultiReader(bytes.NewReader(head), state))
	g.must(err)
	g.logf("  restore %s from %s as group %d: %s", g.name, from.of.name, id.Group, show(snapshot))
	if leader := g.load(id, 1, snapshot); leader != nil {
		g.leader, g.follower, g.build, g.sessions = leader, g.load(id, 1, snapshot), from.build, nil
	}
}

// inherit adds what the group owes, if it has ended, to a state or to that of a new group.
func (g *replicaSet) inherit(state io.Reader, b build) (io.Reader, error) {
	remains, err := rsm.ReadRemains(bytes.NewReader(g.snapshot(g.leader)), g.name)
	if err != nil {
		g.logf("  no remains: %s", showError(err))
		return state, nil
	}
	if g.oneIn(2) {
		state, err = rsm.NewSnapshot(g.typeOf(b))
		g.must(err)
	}
	return remains.Inherit(state, remains.NeedType() || g.oneIn(2))
}
