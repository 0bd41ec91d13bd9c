//go:build unix

package releases

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/storage/retired"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// This file leaves meters in each form that an unloaded replica has on disk, and checks that it has succeeded. It is
// the only part of the recording that knows these forms.

// A form is what one node has stored of a replica.
type form struct {
	Snapshot     uint64 // its index, 0 if there is none
	IdleSnapshot bool
	HasLog       bool
	IdleLog      bool
	Commit, Last uint64
	Trouble      bool // the record has a summary of failing or failed timers
}

// tail returns the number of entries that follow an idle snapshot, if the log says that they leave the replica idle.
func (f form) tail() uint64 {
	if !f.IdleSnapshot || !f.IdleLog {
		return 0
	}
	return f.Last - f.Snapshot
}

func (f form) isFolded() bool  { return f.IdleSnapshot && !f.HasLog }
func (f form) isPlanted() bool { return f.isFolded() && f.Snapshot == 1 }
func (f form) isOpen() bool    { return f.tail() > 0 && f.Commit < f.Last }

// isDeferred reports whether the last entries are only in the log, and nothing says that they leave the replica idle.
func (f form) isDeferred() bool { return f.Last > f.Snapshot && !f.IdleLog }

// forms are those of a group on n1, which leads, n2 and n3.
type forms [3]form

func onAll(is func(form) bool) func(forms) bool {
	return func(f forms) bool { return is(f[0]) && is(f[1]) && is(f[2]) }
}

func tailsOf(entries uint64) func(forms) bool {
	return onAll(func(f form) bool { return f.tail() == entries && f.Commit == f.Last })
}

// wantedForms has the forms that the names of meters promise. Of the copies of a meter, at least one must have them.
var wantedForms = map[string]func(forms) bool{
	"tail/one entry":    tailsOf(1),
	"tail/four entries": tailsOf(4),
	"tail/keys":         tailsOf(2),
	"tail/timer":        tailsOf(1),
	"tail/earlier timer": func(f forms) bool { // the followers were loaded for it
		return f[1].isFolded() && f[2].isFolded()
	},
	"deferred/after a tail": onAll(func(f form) bool { return f.Last == f.Snapshot+3 && f.IdleSnapshot && !f.IdleLog }),
	"deferred/timer":        onAll(func(f form) bool { return f.isDeferred() && f.IdleSnapshot }),
	"open/commit not heard": func(f forms) bool { return f[1].isOpen() && f[2].isOpen() },
	"open/on one follower":  func(f forms) bool { return f[1].isOpen() && f[2].Last == f[1].Last-1 },
	"open/not acknowledged": func(f forms) bool { return f[0].Commit < f[0].Last && f[1].isOpen() && f[2].isOpen() },
	"open/only on the leader": func(f forms) bool {
		return f[0].Last == f[1].Last+1 && f[1].tail() == 1 && f[2].tail() == 1
	},
	"planted/plain":        onAll(form.isPlanted),
	"planted/with a timer": onAll(form.isPlanted),
	"planted/with a key":   onAll(form.isPlanted),
	"timers/failed":        onAll(func(f form) bool { return f.Trouble }),
	"timers/failing":       onAll(func(f form) bool { return f.Trouble }),
	"moved":                func(f forms) bool { return f[1] == form{} && f[2].isFolded() },
}

// copies is how many meters of each kind there are. A checksum or a sweep loads a few replicas at random.
const copies = 3

func copiesOf(kinds ...string) (names []string) {
	for _, kind := range kinds {
		for i := range copies {
			names = append(names, fmt.Sprint(kind, "#", i+1))
		}
	}
	return names
}

// knowsItsCommit reports whether each of the first three nodes has stored that all entries of a meter are committed.
func knowsItsCommit(name string) bool {
	place, _, _ := strings.Cut(name, "/")
	return slices.Contains([]string{"tail", "planted", "timers", "points"}, place)
}

func (s *meterScript) leaveUnloaded() {
	each := func(kind string, do func(name string)) {
		for _, name := range copiesOf(kind) {
			do(name)
		}
		s.awaitUnloaded(copiesOf(kind)...)
	}
	open := []string{"open/commit not heard", "open/on one follower", "open/not acknowledged", "open/only on the leader"}
	all := copiesOf(append(open, "tail/one entry", "tail/four entries", "tail/keys", "tail/timer", "tail/earlier timer",
		"deferred/after a tail", "deferred/timer")...)
	for _, name := range all {
		s.create(name)
		if strings.Contains(name, "timer") {
			s.arm(name, time.Hour)
		}
	}
	s.awaitForms(onAll(form.isFolded), all...)

	each("tail/earlier timer", func(name string) { s.arm(name, 30*time.Minute) })
	s.awaitForms(wantedForms["tail/earlier timer"], copiesOf("tail/earlier timer")...)
	each("tail/one entry", s.record)
	for range 4 {
		each("tail/four entries", s.record)
	}
	each("tail/keys", func(name string) { s.recordWithKey(name, "record") })
	each("tail/keys", func(name string) { s.recordWithKey(name, "audit") })
	each("tail/timer", func(name string) { s.arm(name, 90*time.Minute) })
	for _, kind := range append(open, "deferred/after a tail", "deferred/after a tail") {
		each(kind, s.record)
	}
	s.awaitUnloaded(slices.DeleteFunc(s.names(), func(name string) bool { return name == "ballast" })...)

	s.t.Cleanup(func() { os.Exit(1) }) // only a failure gets there, and nodes with stalled snapshots cannot close
	for _, name := range copiesOf("deferred/after a tail", "deferred/timer") {
		s.faults.stalled.Store(s.idOf(name), true)
	}
	each("deferred/after a tail", func(name string) { s.pad(name, 2500) }) // too large for a tail
	each("deferred/timer", func(name string) { s.arm(name, 30*time.Minute) })
	s.leaveOpenEntries()
}

// leaveOpenEntries loses messages, so that the last entries of some meters are not known to be committed. The nodes
// must be killed right afterward.
func (s *meterScript) leaveOpenEntries() {
	const n2, n3 = 1, 2
	type message = *consensus.Message
	hasEntries := func(m message) bool { return m.Kind == consensus.MsgAppend && len(m.Entries) > 0 }
	replies := func(m message) bool { return m.Kind == consensus.MsgAppendReply }
	for _, c := range []struct {
		kind                    string
		passes                  func(to ident.NodeID, m message) bool
		acknowledged, onAQuorum bool
	}{
		{"open/only on the leader", func(ident.NodeID, message) bool { return false }, false, false},
		{"open/not acknowledged", func(_ ident.NodeID, m message) bool { return hasEntries(m) }, false, true},
		{"open/commit not heard", func(_ ident.NodeID, m message) bool { return hasEntries(m) || replies(m) }, true, true},
		{"open/on one follower", func(to ident.NodeID, m message) bool {
			return to != s.fleet.nodes[n3].ID() && (hasEntries(m) || replies(m))
		}, true, true},
	} {
		for _, name := range copiesOf(c.kind) {
			id := s.idOf(name)
			s.faults.filters.Store(id, c.passes)
			if c.acknowledged {
				s.recordWithKey(name, "record")
				continue
			}
			command, before := s.nextValue(name, "record"), s.faults.formsOf(s.t, id)[n2].Last
			command.Key = "in flight"
			go command.call(context.Background(), s.node) // the process is killed while it waits
			if !c.onAQuorum {
				s.models[name].unsure = &command
				s.awaitForms(func(f forms) bool { return f[0].Last > before }, name)
				continue
			}
			s.Retries = append(s.Retries, command) // every possible leader has the entry
			s.awaitForms(onAll(func(f form) bool { return f.Last > before }), name)
		}
	}
	time.Sleep(100 * time.Millisecond) // the logs show entries before they have written them
}

// awaitUnloaded waits until no node has these groups in memory.
func (s *meterScript) awaitUnloaded(names ...string) {
	await(s.t, func() error {
		for _, host := range s.fleet.hosts {
			for _, info := range host.Directory.LoadedIf(func(i *engine.Info) bool { return slices.Contains(names, i.Name) }) {
				return fmt.Errorf("%s is still loaded", info.Name)
			}
		}
		return nil
	})
}

func (s *meterScript) awaitForms(want func(forms) bool, names ...string) {
	for _, name := range names {
		id := s.idOf(name)
		await(s.t, func() error {
			have := s.faults.formsOf(s.t, id)
			return expect(want(have), "%s is stored as %+v", name, have)
		})
	}
}

// faults sits between the nodes and their disks and networks.
type faults struct {
	disks   []disk   // of the running nodes
	stalled sync.Map // the groups whose snapshots never become durable
	filters sync.Map // by group, a function that says which of its messages pass
}

func (f *faults) install(fleet *testFleet) {
	fleet.host = func(c *engine.HostConfig) {
		f.disks = append(f.disks, disk{c.Store, c.Log})
		c.Store, c.Transport = stallingStore{c.Store, f}, lossyTransport{c.Transport, f}
	}
}

func (f *faults) formsOf(t *testing.T, g fleet.GroupID) (all forms) {
	for i := range all {
		all[i] = f.disks[i].formOf(t, g)
	}
	return all
}

// groupIDBytes is the size of the ID with which each message begins.
const groupIDBytes = 8

type lossyTransport struct {
	engine.Transport
	faults *faults
}

func (l lossyTransport) Send(to ident.NodeID, encode func([]byte) []byte) error {
	b := encode(nil)
	if filter, ok := l.faults.filters.Load(fleet.GroupID(binary.LittleEndian.Uint64(b))); ok {
		m, err := consensus.DecodeMessage(b[groupIDBytes:])
		if err != nil || !filter.(func(ident.NodeID, *consensus.Message) bool)(to, &m) {
			return err
		}
	}
	return l.Transport.Send(to, func(dst []byte) []byte { return append(dst, b...) })
}

type stallingStore struct {
	store.Store
	faults *faults
}

func (s stallingStore) CreateSnapshot(k store.Key) (store.SnapshotWriter, error) {
	w, err := s.Store.CreateSnapshot(k)
	if _, stalled := s.faults.stalled.Load(k.Group); stalled && err == nil {
		return stalledWriter{w}, nil
	}
	return w, err
}

type stalledWriter struct{ store.SnapshotWriter }

func (stalledWriter) Commit(store.Snapshot) error            { select {} }
func (stalledWriter) CommitThen(store.Snapshot, func(error)) {}

// A disk is the storage of one node.
type disk struct {
	store store.Store
	log   *wal.Log
}

func (d disk) formOf(t *testing.T, g fleet.GroupID) form {
	members, err := store.Members(d.store)
	must(t, err)
	i := slices.IndexFunc(members, func(m store.MemberRecord) bool { return m.Key.Group == g })
	if i < 0 {
		return form{}
	}
	m, record := members[i], map[string]msgpack.RawMessage{}
	must(t, msgpack.Unmarshal(m.Record, &record))
	f := form{Snapshot: m.Snapshot.Index, IdleSnapshot: m.Snapshot.Idle, Trouble: record["trouble"] != nil}
	logged, hasLog := d.log.Load(wal.Member{Group: uint64(g), ID: uint64(m.Key.Member)})
	f.HasLog, f.IdleLog = hasLog, logged.State.Idle
	f.Commit, f.Last = max(logged.State.Commit, f.Snapshot), max(logged.Last, f.Snapshot)
	return f
}

// checkMeterStorage opens the directories of the killed nodes, and checks that they have what the names of the meters
// promise.
func checkMeterStorage(t *testing.T, work string) {
	var stored map[string]view.GroupStatus
	var retiredGroups []fleet.GroupID
	for file, into := range map[string]any{"stored.json": &stored, "retired.json": &retiredGroups} {
		text, err := os.ReadFile(filepath.Join(work, file))
		must(t, errors.Join(err, json.Unmarshal(text, into)))
	}
	var killed faults
	for _, node := range append(slices.Clone(nodeNames), lostNode) {
		dir := filepath.Join(work, "folders", node)
		s, err := store.Open(dir, store.Options{})
		must(t, err)
		defer s.Close()
		log, err := wal.Open(filepath.Join(dir, "wal"), wal.Options{Checkpoints: s})
		must(t, err)
		defer log.Close()
		d := disk{s, log}
		killed.disks = append(killed.disks, d)

		list, err := retired.Open(s, false, nil)
		must(t, err)
		for _, g := range retiredGroups {
			knows, hasReplica := list.Has(g), d.formOf(t, g).Last > 0
			if node == lostNode && (knows || !hasReplica) || node != lostNode && !knows {
				t.Errorf("node %s knows that %s is retired: %t; it has a replica: %t", node, g, knows, hasReplica)
			}
		}
	}

	found := map[string]int{}
	for name, g := range stored {
		kind, _, _ := strings.Cut(name, "#")
		have := killed.formsOf(t, g.GroupID)
		if wanted := wantedForms[kind]; wanted != nil && wanted(have) {
			found[kind]++
		} else if wanted != nil {
			t.Logf("%s is stored as %+v", name, have)
		}
	}
	t.Logf("meters that are stored as their names say: %v", found)
	for kind := range wantedForms {
		if found[kind] == 0 {
			t.Errorf("no meter %s is stored as its name says", kind)
		}
	}
	checkSeries(t, filepath.Join(work, "backups"))
}

// checkSeries checks that the continuous backups have a base and increments, and that a table was saved as a patch.
func checkSeries(t *testing.T, dir string) {
	hasPatch := false
	for series, formats := range map[string][]int{plainSeries: {4, 5}, encryptedSeries: {6, 7}} {
		files, err := filepath.Glob(filepath.Join(dir, series, "*"))
		must(t, err)
		var have []int
		for _, file := range files {
			b, err := os.ReadFile(file)
			must(t, err)
			var format int
			_, err = fmt.Sscanf(string(b[:min(len(b), 64)]), "raftfleet backup, format %d,", &format)
			must(t, err)
			have = append(have, format)
			if series == plainSeries {
				_, entries, err := backup.ReadList(bytes.NewReader(b))
				must(t, err)
				isPatch := func(e backup.Entry) bool { return e.Place == backup.RowsPatched }
				hasPatch = hasPatch || slices.ContainsFunc(entries, isPatch)
			}
		}
		slices.Sort(have)
		if !slices.Equal(slices.Compact(have), formats) {
			t.Errorf("the %s series has the formats %v, want %v", series, have, formats)
		}
	}
	if !hasPatch {
		t.Error("no increment has a row patch")
	}
}
