//go:build unix

package releases

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// TestRecordHistory writes the directory history of a release, see testdata/add-release. The expected answers come from a model, and not
// from the release, which must give them too.
func TestRecordHistory(t *testing.T) {
	recordInOneProcess(t, "history", recordHistory, checkTableStorage)
}

const (
	rewindingPrefix = "rewinding/"
	emptyPrefix     = "empty/" // of the objects that were unloaded before their first command

	manyPapers = 1100 // more than one step of a rewind
	gateText   = "a rewind stops at this row"
)

// A purseModel is a value: a change returns a new one.
type purseModel struct {
	cents  int
	papers map[int]paper
}

func (m purseModel) after(f filing) purseModel {
	if f.End {
		return purseModel{}
	}
	next := purseModel{m.cents + f.Cents, map[int]paper{}}
	maps.Copy(next.papers, m.papers)
	for _, p := range f.Put {
		next.papers[p.ID] = p
	}
	for _, id := range f.Delete {
		delete(next.papers, id)
	}
	return next
}

func (m purseModel) contents() purseContents {
	var all []paper
	byTag, byCode := map[string][]paper{}, map[string][]paper{}
	for _, id := range slices.Sorted(maps.Keys(m.papers)) {
		p := m.papers[id]
		all = append(all, p)
		for _, tag := range p.Tags {
			byTag[tag] = append(byTag[tag], p)
		}
		for _, code := range p.Codes {
			byCode[code] = append(byCode[code], p)
		}
	}
	inOrder := func(index map[string][]paper) digest {
		var rows []paper
		for _, key := range slices.Sorted(maps.Keys(index)) {
			rows = append(rows, index[key]...)
		}
		return digestOf(rows)
	}
	return purseContents{m.cents, len(all), digestOf(all), inOrder(byTag), inOrder(byCode)}
}

// A historyScript fills purses in rounds, and remembers what they had after each.
type historyScript struct {
	*recorder
	fleet   *testFleet
	present map[string]purseModel
	past    []map[string]purseModel // at each of the Moments

	holdsRewind atomic.Bool
	stalled     atomic.Int32 // objects that have reached the row with gateText
}

func recordHistory(t *testing.T, work string) *recorder {
	f := &testFleet{t: t, dir: filepath.Join(work, "folders"), types: []group.Type{purses}, spillBytes: spillBytes}
	f.poster = func(p coordinator.Poster) coordinator.Poster { return holdingPoster{p, t, work} }
	r := &recorder{t: t, work: work, types: map[string]string{}, called: map[string]bool{}, stored: map[string]view.GroupStatus{}}
	h := &historyScript{recorder: r, fleet: f, present: map[string]purseModel{}}
	onPaperKey = h.stallAtGate
	f.start(time.Now())
	r.node = f.nodes[0]
	await(t, func() error {
		policies, err := f.undoers[0].Policies(t.Context())
		return errors.Join(err, expect(len(policies) == 1 && policies[0].Since.Before(time.Now()), "the policies are %+v", policies))
	})
	h.endRound() // 0

	h.create("saved/memory", "saved/disk", "saved/ended", "saved/ended and reused", "saved/rewound")
	for id := range blobCount {
		h.file("saved/disk", filing{Put: []paper{{ID: 100 + id, Text: strings.Repeat(fmt.Sprintf("%04d ", id), blobBytes/5)}}})
	}
	h.endRound() // 1
	h.changeAll(1)
	h.noteStored("saved/memory", "saved/disk", "saved/rewound")
	must(t, r.node.Erase(t.Context())) // it flushes the rows and versions on disk
	h.create("log/memory", "unloaded/tail", rewindingPrefix+"done", rewindingPrefix+"halfway", rewindingPrefix+"frozen")
	h.create("log/committed/a unheard", "log/committed/b", "log/undecided/a unanswered", "log/undecided/b")
	h.file(rewindingPrefix+"halfway", filing{Put: numberedPapers("good")})
	h.endRound() // 2
	h.changeAll(2)
	h.file("saved/ended", filing{End: true})
	h.file("saved/ended and reused", filing{End: true})
	h.leaveEmpty()
	h.endRound() // 3
	f.rewind(view.RewindOptions{Name: "saved/rewound", To: r.Moments[1]})
	h.present["saved/rewound"] = h.past[1]["saved/rewound"]
	h.file("saved/ended and reused", filing{Cents: 3, Put: []paper{{ID: 1, Text: "second life", Tags: []string{"new"}}}})
	h.file(emptyPrefix+"called late", filing{Cents: 1})
	h.file(rewindingPrefix+"created since", filing{Cents: 9})
	h.leaveTransactions()
	h.damage()
	h.endRound() // 4

	h.noteStored("log/memory")
	h.backUp()
	h.leaveTail("unloaded/tail")
	h.leaveRewind(2)
	h.noteAnswers()
	must(t, h.hasTail("unloaded/tail"))
	return r
}

// endRound notes a time that is after all changes so far, and before all later ones.
func (h *historyScript) endRound() {
	time.Sleep(100 * time.Millisecond)
	h.Moments, h.past = append(h.Moments, time.Now().UTC()), append(h.past, maps.Clone(h.present))
	time.Sleep(100 * time.Millisecond)
}

func (h *historyScript) file(name string, f filing) {
	_, err := filePapers.Call(h.t.Context(), h.node, name, f)
	must(h.t, err)
	h.types[name], h.present[name] = "purse", h.present[name].after(f)
}

func (h *historyScript) addEmpty(name, place string) {
	h.add(name, "purse", 3, fleet.WithConfig(places[place]))
	h.present[name] = purseModel{}
}

// longText is long enough to be stored as a delta when a word of it changes.
func longText(word string) string { return padding[:100] + word + padding[:100] }

func (h *historyScript) create(names ...string) {
	for _, name := range names {
		place, _, _ := strings.Cut(name, "/")
		if _, is := places[place+"/"]; !is {
			place = "db"
		}
		h.addEmpty(name, place+"/")
		h.file(name, filing{Cents: 100, Put: []paper{
			{1, longText("first"), []string{"go", "sql"}, []string{"a", "b"}}, {2, "short", []string{"go"}, []string{"c"}},
			{3, "", nil, nil}, {4, "kept", []string{"sql", "é"}, []string{"kept"}},
		}})
	}
}

// changeAll updates, inserts and deletes rows of all purses, with two commands each.
func (h *historyScript) changeAll(round int) {
	for _, name := range slices.Sorted(maps.Keys(h.present)) {
		word := fmt.Sprint("round ", round)
		h.file(name, filing{Put: []paper{{1, longText("between"), []string{"go"}, []string{"a"}}}, Delete: []int{1 + round}})
		second := filing{Cents: round, Put: []paper{{1, longText(word), []string{"go", word}, []string{"a", word}}, {10 + round, word, []string{"sql"}, nil}}}
		if large, has := h.present[name].papers[100]; has {
			large.Text = word + large.Text[len(word):]
			second.Put, second.Delete = append(second.Put, large), []int{100 + round}
		}
		h.file(name, second)
	}
}

func numberedPapers(text string) (all []paper) {
	for id := range manyPapers {
		all = append(all, paper{ID: 1000 + id, Text: text})
	}
	return all
}

// onHosts counts the nodes for whose replica of a group something is true.
func (h *historyScript) onHosts(name string, is func(*engine.Host, fleet.GroupID) bool) (n int) {
	for _, host := range h.fleet.hosts {
		if g, _ := h.fleet.undoers[0].Router.Catalog.Load().Group(name); is(host, g.ID) {
			n++
		}
	}
	return n
}

func (h *historyScript) awaitUnloaded(name string) {
	await(h.t, func() error {
		n := h.onHosts(name, func(host *engine.Host, g fleet.GroupID) bool {
			info, _ := host.Directory.Info(g)
			return info.Unloaded
		})
		return expect(n == 3, "%d replicas of %s are unloaded", n, name)
	})
}

// leaveEmpty adds objects that are unloaded before their first command. Release 5 cannot read their past.
func (h *historyScript) leaveEmpty() {
	names := []string{emptyPrefix + "never called", emptyPrefix + "called late", emptyPrefix + "only read"}
	for _, name := range names {
		h.addEmpty(name, "unloaded/")
	}
	for _, name := range names {
		h.awaitUnloaded(name)
	}
	_, err := readPurse.Call(h.t.Context(), h.node, emptyPrefix+"only read", group.AsOf(h.Moments[1]))
	h.t.Log("a read of an empty object's past gives the error", err)
}

// leaveTransactions leaves direct transactions: one whose participant has not heard that it is committed, and one that can only be aborted.
func (h *historyScript) leaveTransactions() {
	pay, get := filing{Cents: -30, Delete: []int{4}}, filing{Cents: 30, Put: []paper{{20, "paid", []string{"go"}, []string{"paid"}}}}
	from, to := "log/committed/a unheard", "log/committed/b"
	must(h.t, group.Transact(h.t.Context(), h.node, filePapers.On(from, pay), filePapers.On(to, get)))
	h.awaitHeld(protocol.RequestResolve, from)
	h.present[from], h.present[to] = h.present[from].after(pay), h.present[to].after(get)

	ctx, cancel := context.WithCancel(h.t.Context())
	defer cancel()
	go group.Transact(ctx, h.node, filePapers.On("log/undecided/a unanswered", pay), filePapers.On("log/undecided/b", get))
	h.awaitHeld(protocol.RequestPrepare, "log/undecided/a unanswered")
}

// damage writes the rows at which the rewind will stop: in its first step, and in a later one.
func (h *historyScript) damage() {
	h.file(rewindingPrefix+"frozen", filing{Put: []paper{{ID: 1, Text: gateText}}})
	bad := numberedPapers("bad")
	bad[len(bad)-1].Text = gateText
	h.file(rewindingPrefix+"halfway", filing{Put: bad})
}

func (h *historyScript) backUp() {
	var b bytes.Buffer
	made, err := h.node.Backup(h.t.Context(), &b, view.BackupOptions{Selection: view.Selection{Prefix: savedPrefix}})
	must(h.t, errors.Join(err, expect(len(made.Missing) == 0, "the backup lacks %v", made.Missing)))
	must(h.t, os.WriteFile(filepath.Join(h.work, "backups", "full.backup"), b.Bytes(), 0o600))
}

// noteStored notes the commit indexes of objects for checkTableStorage.
func (h *historyScript) noteStored(names ...string) {
	for _, name := range names {
		s, err := h.node.GroupStatus(h.t.Context(), name)
		must(h.t, err)
		h.stored[name] = s
	}
}

// leaveTail gives an unloaded object a command, which its followers only append to their logs. An entry that asks for checksums loads
// them, so it may take another attempt.
func (h *historyScript) leaveTail(name string) {
	await(h.t, func() error {
		h.awaitUnloaded(name)
		h.file(name, filing{Cents: 1, Put: []paper{{30, fmt.Sprint(h.present[name].cents), []string{"tail"}, nil}}})
		h.awaitUnloaded(name)
		return h.hasTail(name)
	})
	h.endRound() // 5
}

func (h *historyScript) hasTail(name string) error {
	n := h.onHosts(name, func(host *engine.Host, g fleet.GroupID) bool {
		ends, err := host.Directory.LogEnds(h.t.Context())
		return err == nil && ends[g].Tail
	})
	return expect(n >= 2, "%d replicas of %s are unloaded and have log entries", n, name)
}

// stallAtGate blocks forever if a rewind is about to replace the row with gateText. Its dry run may pass.
func (h *historyScript) stallAtGate(p paper) {
	if p.Text != gateText || !h.holdsRewind.Load() {
		return
	}
	for _, u := range h.fleet.undoers {
		if u.Router.Catalog.Load().Rewind().Stage == catalog.Applying {
			h.stalled.Add(1)
			select {}
		}
	}
}

// leaveRewind begins a rewind to a moment, and waits until its objects are where their names say.
func (h *historyScript) leaveRewind(moment int) {
	t := h.t
	before, err := h.node.GroupStatus(t.Context(), rewindingPrefix+"halfway")
	must(t, err)
	h.holdsRewind.Store(true)
	_, err = h.fleet.undoers[0].Begin(t.Context(), view.RewindOptions{Prefix: rewindingPrefix, To: h.Moments[moment]}, "recorder")
	must(t, err)
	h.rewindModel(rewindingPrefix, moment)
	await(t, func() error { return h.contents(rewindingPrefix+"done", h.present).check(t.Context(), h.node) })
	await(t, func() error {
		stepped := h.onHosts(before.Name, func(host *engine.Host, g fleet.GroupID) bool {
			return host.Directory.LogEnd(t.Context(), g).Last >= before.Commit+2 // the freeze and a step
		})
		return expect(h.stalled.Load() == 2 && stepped == 3, "%d objects have stalled, and %d replicas have a step", h.stalled.Load(), stepped)
	})
}

func (h *historyScript) rewindModel(prefix string, moment int) {
	for name := range h.present {
		if strings.HasPrefix(name, prefix) {
			h.present[name] = h.past[moment][name]
		}
	}
}

func (h *historyScript) contents(name string, models map[string]purseModel) step {
	s := h.step(name, "contents", ``, string(encode(models[name].contents())))
	s.NotInBackup = !strings.HasPrefix(name, savedPrefix)
	return s
}

// noteAnswers notes the present and the past of each purse, a further change, and what rewinds across that change must give.
func (h *historyScript) noteAnswers() {
	names := slices.Sorted(maps.Keys(h.present))
	names = slices.DeleteFunc(names, func(name string) bool { return strings.HasPrefix(name, emptyPrefix) })
	for _, name := range names {
		h.Reads = append(h.Reads, awaited(h.contents(name, h.present)))
		for i, at := range h.Moments {
			s := h.contents(name, h.past[i])
			s.AsOf, s.NotInBackup = at, true
			h.Reads = append(h.Reads, s)
			if i == 1 || i == 4 {
				h.Later = append(h.Later, s)
			}
		}
		further := filing{Cents: 1000, Put: []paper{{1, longText("further"), []string{"further", "go"}, []string{"a", "z"}}}, Delete: []int{11}}
		taken := filing{Put: []paper{{ID: 40, Codes: []string{"free", "z"}}}}
		h.present[name] = h.present[name].after(further)
		for _, s := range []step{
			h.step(name, "file", string(encode(further)), `"done"`), h.step(name, "file", string(encode(taken)), `"duplicate"`), h.contents(name, h.present),
		} {
			s.NotInBackup = !strings.HasPrefix(name, savedPrefix)
			h.Writes = append(h.Writes, s)
		}
	}
	for _, r := range []struct {
		prefix string
		moment int
	}{{savedPrefix, 2}, {logPrefix, 3}, {"unloaded/", 4}, {rewindingPrefix, 4}} {
		h.Rewinds = append(h.Rewinds, view.RewindOptions{Prefix: r.prefix, To: h.Moments[r.moment]})
		h.rewindModel(r.prefix, r.moment)
	}
	for _, name := range names {
		h.Later = append(h.Later, h.contents(name, h.present))
	}
}
