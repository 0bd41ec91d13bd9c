package fleet_test

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/state/rsm/snaphead"
)

var incrementSeeds = flag.Int("increment-seeds", 2, "how many random histories of increments to run")

var (
	boxes  = group.DefineObject("box", func() *int { return new(int) })
	boxAdd = group.Command(boxes, "add", func(sum *int, n int) (int, error) { *sum += n; return *sum, nil })
)

// A generation is a backup with all its ancestors.
type generation struct {
	view.Backup
	files  []byte         // the newest first
	newest int            // how many of these bytes are its own
	parent *backup.Parent // for its children
}

// linkOn writes a link of a series, or a base if on is nil.
func linkOn(t *testing.T, n *fleet.Node, on *generation) *generation {
	t.Helper()
	if on == nil {
		on = new(generation)
	}
	var file bytes.Buffer
	link, err := fleet.NextLink(t.Context(), n, &file, on.parent)
	noErrors(t, err)
	return &generation{link.Backup, slices.Concat(file.Bytes(), on.files), file.Len(), link.Parent}
}

// backUpSince writes a manual backup, which is a full one if on is nil. With all, the node also sees the ancestors of
// on.
func backUpSince(t *testing.T, n *fleet.Node, on *generation, all bool) *generation {
	t.Helper()
	var o view.BackupOptions
	if on == nil {
		on = new(generation)
	} else if o.Since = bytes.NewReader(on.files[:on.newest]); all {
		o.Since = bytes.NewReader(on.files)
	}
	var file bytes.Buffer
	made, err := n.Backup(t.Context(), &file, o)
	noErrors(t, err)
	parent, err := backup.ReadParent(bytes.NewReader(file.Bytes()))
	noErrors(t, err)
	return &generation{made, slices.Concat(file.Bytes(), on.files), file.Len(), parent}
}

// written returns the groups whose states are in the newest file.
func (g *generation) written(t *testing.T) (names []string) {
	_, entries, err := backup.ReadList(bytes.NewReader(g.files))
	noErrors(t, err)
	for _, e := range entries {
		if e.Place == backup.Here {
			names = append(names, e.Name)
		}
	}
	return names
}

// stateDigest leaves out what was saved for an earlier cut, which only some replicas send along. That includes the
// rows, but the last byte is the balance of a register, and so their sum. It also leaves out the sessions, as a restore
// does.
func stateDigest(t *testing.T, state io.Reader) string {
	fixed, sections, err := snaphead.ReadHead(state)
	noErrors(t, err)
	sections[snaphead.SectionCut], sections[snaphead.SectionSessions] = nil, nil
	rest, err := io.ReadAll(state)
	noErrors(t, err)
	sum := crc32.ChecksumIEEE(slices.Concat(sections[:]...))
	return fmt.Sprint(fixed.Index, fixed.Time, fixed.Sealed, sum, rest[len(rest)-1])
}

// content returns all that a restore would get.
func (g *generation) content(t *testing.T) map[string]string {
	t.Helper()
	chain, err := backup.NewChain(bytes.NewReader(g.files))
	noErrors(t, err)
	all := make(map[string]string)
	add := func(g backup.Group, state any) {
		key := fmt.Sprint(g.Name, " ", g.ID)
		all[key] += fmt.Sprintf("%v %v %v %v %v %x %v;",
			g.Type, g.Replicas, g.Index, g.Kept, g.EffectsPaused, g.Config, state)
	}
	for g, err := chain.Next(); err != io.EOF; g, err = chain.Next() {
		noErrors(t, err)
		add(*g, stateDigest(t, chain))
	}
	entries, _ := chain.Entries()
	for _, some := range entries {
		for _, e := range some.Each() {
			if e.Place == backup.Unused {
				add(e.Group, "unused")
			} else if e.Place == backup.Missing {
				all[fmt.Sprint(e.Name, " ", e.ID)] += "missing"
			}
		}
	}
	all["groups"] = fmt.Sprint(g.Groups, chain.Head.Groups)
	return all
}

// differences compares a backup with a full one that is made now.
func (g *generation) differences(t *testing.T, n *fleet.Node) (all []string) {
	t.Helper()
	got, want := g.content(t), backUpSince(t, n, nil, false).content(t)
	keys := slices.AppendSeq(slices.Collect(maps.Keys(got)), maps.Keys(want))
	for _, key := range slices.Compact(slices.Sorted(slices.Values(keys))) {
		if got[key] != want[key] {
			all = append(all, fmt.Sprintf("\n%s:\n  the chain has %s\n  the fleet has %s", key, got[key], want[key]))
		}
	}
	return all
}

func (g *generation) mustBeCurrent(t *testing.T, n *fleet.Node) {
	t.Helper()
	if all := g.differences(t, n); len(all) > 0 {
		t.Fatal(all)
	}
}

func startBoxes(t *testing.T, nodes int) *fleettest.Fleet {
	config := fleet.Config{Types: []group.Type{registers, boxes}, Defaults: group.Config{UnloadAfter: 2 * time.Second}}
	return fleettest.StartWith(t, slices.Repeat([]fleet.Config{config}, nodes)...)
}

// history does random things to a fleet. Most of them may be refused, since it does not keep track of the groups.
type history struct {
	*testing.T
	*rand.Rand
	fleet       *fleettest.Fleet
	down        int // -1 if all nodes run
	rows        int
	generations []*generation
}

func (h *history) node() *fleet.Node { return h.fleet.Nodes()[h.IntN(len(h.fleet.Nodes()))] }
func (h *history) box() string       { return fmt.Sprint("box", h.IntN(6)) }
func (h *history) register() string  { return fmt.Sprint("register", h.IntN(8)) }

// change returns a random change of the groups, which can run beside a backup.
func (h *history) change() (string, func(context.Context) error) {
	n, box, a, b, replicas := h.node(), h.box(), h.register(), h.register(), 1+h.IntN(3)
	h.rows++
	row, names := registerRow{h.rows, 1}, slices.Values([]string{box, h.box()})
	only := func(_ int, err error) error { return err }
	switch h.IntN(19) {
	case 0, 1, 2:
		return "book on " + a, func(ctx context.Context) error { return only(registerBook.Call(ctx, n, a, row)) }
	case 3, 4:
		return "pay " + a + " " + b, func(ctx context.Context) error {
			return transact(ctx, n, registerBook.On(a, row), registerBook.On(b, registerRow{-row.Number, -1}))
		}
	case 5:
		return "end " + a, func(ctx context.Context) error { return only(registerClose.Call(ctx, n, a)) }
	case 6, 7, 8:
		return "add unused " + box, func(ctx context.Context) error {
			return only(n.AddConsensusGroups(ctx, names, replicas, boxes))
		}
	case 9, 10, 11:
		return "use " + box, func(ctx context.Context) error { return only(boxAdd.Call(ctx, n, box, 1)) }
	case 12:
		return "remove " + box, func(ctx context.Context) error { return n.RemoveConsensusGroup(ctx, box) }
	case 13:
		return "archive " + box, func(ctx context.Context) error { return n.RemoveConsensusGroup(ctx, box, fleet.Keep()) }
	case 14:
		return "unarchive " + box, func(ctx context.Context) error {
			return n.AddConsensusGroup(ctx, box, 0, boxes, fleet.Restore())
		}
	case 15:
		return "drop the archive " + box, func(ctx context.Context) error { return n.DropArchive(ctx, box) }
	case 16:
		from := h.generations[len(h.generations)-1].files
		o := view.RestoreOptions{Selection: view.Selection{Names: []string{a}}, As: "copy" + a}
		return "copy " + a, func(ctx context.Context) error {
			_, err := n.Restore(ctx, bytes.NewReader(from), o)
			return err
		}
	case 17:
		return "move " + a, func(ctx context.Context) error { return n.SetReplicas(ctx, a, 1+replicas) }
	}
	return "move " + box, func(ctx context.Context) error { return n.SetReplicas(ctx, box, replicas) }
}

func (h *history) try(what string, do func(context.Context) error) {
	ctx, cancel := context.WithTimeout(h.Context(), 3*time.Second)
	defer cancel()
	h.Log(what+":", do(ctx))
}

// backUp writes any kind of backup on any earlier one.
func (h *history) backUp() *generation {
	on := h.generations[len(h.generations)-1]
	if h.IntN(3) == 0 {
		on = h.generations[h.IntN(len(h.generations))]
	}
	var g *generation
	if h.IntN(3) == 0 {
		g = backUpSince(h.T, h.node(), on, h.IntN(2) == 0)
	} else {
		g = linkOn(h.T, h.node(), on)
	}
	h.Logf("backup %s on %s has %v", g.ID, on.ID, g.written(h.T))
	h.generations = append(h.generations, g)
	return g
}

// check compares an increment with a full backup. The fleet may still be moving or removing a group between the two, so
// it gets a few more increments to come to rest. They would not make up for a change that an earlier one has missed.
func (h *history) check() {
	time.Sleep(time.Second)
	g := h.backUp()
	for tries := 0; ; tries++ {
		all := g.differences(h.T, h.node())
		if len(all) == 0 {
			return
		} else if tries == 3 {
			h.Fatal(all)
		}
		time.Sleep(2 * time.Second)
		g = linkOn(h.T, h.node(), g)
		h.Log("the fleet is not at rest:", all)
	}
}

func (h *history) step() {
	switch k := h.IntN(40); {
	case k < 24:
		h.try(h.change())
	case k < 28:
		var changes sync.WaitGroup
		for range 4 {
			what, do := h.change()
			changes.Go(func() { h.try("meanwhile, "+what, do) })
		}
		if k == 24 {
			h.generations = append(h.generations, linkOn(h.T, h.node(), nil))
		} else {
			h.backUp()
		}
		changes.Wait()
	case k < 34:
		h.check()
	case k < 36:
		time.Sleep(5 * time.Second) // the groups are unloaded
	case h.down < 0:
		h.down = h.IntN(4)
		h.Log("stop node", h.down)
		h.fleet.Stop(h.down)
	case k < 37: // a group of two members has no quorum now
		for i := range 6 {
			box := fmt.Sprint("box", i)
			h.try("recover "+box, func(ctx context.Context) error { return h.node().Recover(ctx, box, box) })
		}
	default:
		h.Log("start node", h.down)
		h.fleet.Start(h.down)
		h.down = -1
	}
}

func TestHazard489_EveryChainEqualsAFullBackup(t *testing.T) {
	t.Parallel()
	for seed := range uint64(*incrementSeeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			fleettest.Synctest(t, func(t *testing.T) {
				h := &history{T: t, Rand: rand.New(rand.NewPCG(seed, 489)), fleet: startBoxes(t, 4), down: -1}
				h.generations = []*generation{linkOn(t, h.node(), nil), backUpSince(t, h.node(), nil, false)}
				for range 120 {
					h.step()
				}
				h.check()
			})
		})
	}
}
