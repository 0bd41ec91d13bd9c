//go:build unix

package releases

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// This file says what the libraries of a release store, and what must follow from it.

const (
	savedPrefix = "saved/" // of the libraries that are in snapshots and in the backups

	manyBooks            = 1100 // more than one step of an index build, and more than one batch
	fewBooks             = 20
	blobCount, blobBytes = 24, 50_000
)

// A libraryScript fills one library. It keeps a model of the rows, from which the expected answers come.
type libraryScript struct {
	*recorder
	name  string
	books map[uint64]book
	loans []loan // in the order of their keys
	blobs []blob
}

func (l *libraryScript) is(word string) bool { return strings.Contains(l.name, word) }

// fillLibraries runs with the first build. An erase puts all that exists by then into snapshots, and flushes the rows on disk.
func (r *recorder) fillLibraries() (all []*libraryScript) {
	add := func(name string) *libraryScript {
		r.addLibrary(name, firstLibraries)
		all = append(all, &libraryScript{recorder: r, name: name, books: map[uint64]book{}})
		return all[len(all)-1]
	}
	add("saved/memory").fill(manyBooks)
	add("saved/ended").fill(manyBooks)
	add("saved/ended and reused").fill(fewBooks)
	add("saved/untouched").fill(takenItems)
	savedDisk, logDisk := add("saved/disk"), add("log/disk")
	savedDisk.fill(manyBooks)
	savedDisk.addBlobs()
	for _, l := range all {
		l.noteStored()
	}
	logDisk.addBlobs()
	must(r.t, r.node.Erase(r.t.Context()))
	logDisk.noteStored()

	logDisk.fill(fewBooks)
	add("log/memory").fill(manyBooks)
	add("log/ended").fill(fewBooks)
	add("log/ended and reused").fill(fewBooks)
	for _, l := range all[len(all)-3:] {
		l.noteStored()
	}
	return all
}

func (r *recorder) addLibrary(name string, typ group.Type) {
	config := places["db/"]
	if strings.HasPrefix(name, logPrefix) {
		config = places[logPrefix]
	}
	must(r.t, r.node.AddConsensusGroup(r.t.Context(), name, 3, typ, fleet.WithConfig(config)))
	r.types[name], r.types[name+inboxSuffix] = "library", "inbox"
}

func (l *libraryScript) fill(count uint64) {
	first := l.firstEdit(1, takenItems)
	first.Memos, first.Scrap = []memoV1{{"first"}, {"second"}}, []blob{{1, "scrap"}}
	due := time.Date(2024, 2, 29, 1, 2, 3, 4, time.UTC)
	for i, key := range []loanKey{
		{"", due.AddDate(-100, 0, 0), -1, false, []byte{0}}, {"ann", due, -7, false, []byte{0, 255}}, {"ann", due, 7, false, []byte{1}},
		{"ann", due, 7, true, []byte{1}}, {"ann\x00é", due.Add(1), 1 << 30, true, []byte("tag")},
	} {
		first.Loans = append(first.Loans, loanV1{key, strconv.Itoa(12 - i)})
		l.loans = append(l.loans, loan{key, 12 - i})
	}
	l.editFirst(first)
	l.awaitConsumers(map[string]uint64{"export": 0, "notify": 0}, 0)
	if count > takenItems {
		l.editFirst(l.firstEdit(takenItems+1, count))
		l.awaitConsumers(map[string]uint64{"export": count - takenItems, "notify": takenItems}, 2)
	}
}

// firstEdit returns books with a range of IDs, and takenItems events.
func (l *libraryScript) firstEdit(from, through uint64) (e editV1) {
	for id := from; id <= through; id++ {
		b := bookV1{id, fmt.Sprint("t", id), "ann", int(id % 3), "x"}
		e.Books = append(e.Books, b)
		l.books[id] = book{ID: id, Title: b.Title, Author: b.Writer, Shelf: b.Shelf}
	}
	for i := range uint64(takenItems) {
		e.Events = append(e.Events, eventV1{fmt.Sprint("event ", from+i)})
	}
	return e
}

func (l *libraryScript) editFirst(e editV1) {
	_, err := editFirstLibrary.Call(l.t.Context(), l.node, l.name, e)
	must(l.t, err)
}

// addBlobs makes the library so large that its rows move to the disk.
func (l *libraryScript) addBlobs() {
	for n := range blobCount {
		l.blobs = append(l.blobs, blob{n, strings.Repeat(fmt.Sprintf("%04d ", n), blobBytes/5)})
	}
	for some := range slices.Chunk(l.blobs, blobCount/2) {
		l.editFirst(editV1{Blobs: some})
	}
}

// change applies an edit to the model, and returns it as JSON.
func (l *libraryScript) change(e edit) string {
	for _, b := range e.Books {
		l.books[b.ID] = b
	}
	for _, id := range e.Delete {
		delete(l.books, id)
	}
	for _, changed := range e.Loans {
		l.loans[slices.IndexFunc(l.loans, func(old loan) bool { return string(encode(old.Key)) == string(encode(changed.Key)) })] = changed
	}
	for _, b := range e.Blobs {
		l.blobs[b.N] = b
	}
	return string(encode(e))
}

func (l *libraryScript) status() view.GroupStatus {
	s, err := l.node.GroupStatus(l.t.Context(), l.name)
	must(l.t, err)
	return s
}

// noteStored notes the library's commit index for checkTableStorage.
func (l *libraryScript) noteStored() { l.stored[l.name] = l.status() }

// awaitConsumers waits until the consumers have these lags, and so many batches are pending.
func (l *libraryScript) awaitConsumers(lags map[string]uint64, batches int) {
	await(l.t, func() error {
		p, have := l.status().Pending, map[string]uint64{}
		if p == nil {
			return fmt.Errorf("group %s has nothing pending", l.name)
		}
		for _, table := range p.Tables {
			for _, c := range table.Consumers {
				have[c.Name] = c.Lag
			}
		}
		return expect(maps.Equal(have, lags) && p.Effects == batches, "group %s has the lags %v and %d effects", l.name, have, p.Effects)
	})
}

// deploy makes the first calls with the second build. Then the library has rows and items of both builds.
func (l *libraryScript) deploy() {
	if l.is("untouched") {
		return
	}
	count := uint64(len(l.books))
	await(l.t, func() error { // until all members are known to have the build
		l.call(l.name, "timers", ``)
		for _, table := range l.status().Pending.Tables {
			if table.Name == "scrap" {
				return fmt.Errorf("group %s still has a dropped table", l.name)
			}
		}
		return nil
	})
	e := edit{
		Books: []book{{2, "changed", "bob", 7, 1999}, {count - 1, "ahead of the index build", "bob", 0, 2000}}, Delete: []uint64{3, count - 2},
		Loans: []loan{{l.loans[1].Key, 99}}, Events: []event{{Words: []string{"deployed"}}}, Memos: []memo{{"third"}},
	}
	if l.blobs != nil {
		e.Blobs = []blob{{5, "changed"}}
	}
	l.call(l.name, "edit", l.change(e))
	l.awaitConsumers(map[string]uint64{"export": count - takenItems + 4, "notify": takenItems + 1, "audit": takenItems + 1}, 3)
	if count < manyBooks {
		return
	}
	await(l.t, func() error {
		halfBuilt, tables := 0, l.status().Pending.Tables
		for _, table := range tables {
			for _, x := range table.Indexes {
				if !x.Built && x.Entries > 100 {
					halfBuilt++
				}
			}
		}
		return expect(halfBuilt == 2, "group %s has the tables %+v", l.name, tables)
	})
}

// finish makes the last calls, and notes what a later release must answer.
func (l *libraryScript) finish() {
	switch {
	case l.is("untouched"): // it gets its first call of the second build from a later release
		l.Writes = append(l.Writes, l.step(l.name, "edit", l.change(edit{Delete: []uint64{1}}), `"done"`))
		l.always(l.scans()...)
		return
	case l.blobs != nil:
		l.call(l.name, "edit", l.change(edit{Blobs: []blob{{20, "changed again"}}}))
	}
	lastChange := expectDelivery(l, bookChanges, "export")
	lastEvent := expectDelivery(l, events, "notify", "audit")
	if l.is("ended") {
		l.end()
		return
	}
	l.expectRows()
	l.expectTicks()

	// New writes meet the stored index entries, and the consumers go on.
	l.Writes = append(l.Writes,
		l.step(l.name, "edit", string(encode(edit{Books: []book{{ID: 5000, Title: "t5"}}})), `"duplicate"`),
		l.step(l.name, "edit", l.change(edit{
			Books: []book{{5, "rewritten", "eve", 1, 2024}, {5000, "t5", "eve", 2, 2025}}, Delete: []uint64{6},
			Loans: []loan{{l.loans[2].Key, 1}}, Events: []event{{Words: []string{"upgraded"}}},
		}), `"done"`))
	l.always(l.scans()...)
	l.always(l.got(span{"export", lastChange + 1, 1 << 30}, `{"Count":3}`), l.got(span{"notify", lastEvent + 1, 1 << 30}, `{"Count":1}`))
	l.Later = append(l.Later, awaited(l.step(l.name, "kept", `{}`, `{"events":5,"memos":0}`)))
}

func (l *libraryScript) got(s span, want string) step {
	return awaited(l.step(l.name+inboxSuffix, "got", string(encode(s)), want))
}

// expectDelivery notes that consumers must get the items that they have not taken, as the release reads them. It returns the last number.
func expectDelivery[T any](l *libraryScript, stream *group.StreamOf[T], consumers ...string) uint64 {
	receipts := readReceipts(l, stream)
	receipts = slices.DeleteFunc(receipts, func(r receipt) bool { return r.Number <= takenItems })
	last := receipts[len(receipts)-1].Number
	for _, consumer := range consumers {
		l.Reads = append(l.Reads, l.got(span{consumer, takenItems + 1, last}, string(encode(digestOf(receipts)))))
	}
	return last
}

func readReceipts[T any](l *libraryScript, stream *group.StreamOf[T]) (receipts []receipt) {
	for after := (group.Position{}); ; {
		page, err := stream.Read(l.t.Context(), l.node, l.name, after, 500)
		must(l.t, err)
		if len(page.Items) == 0 {
			return receipts
		}
		for _, item := range page.Items {
			receipts = append(receipts, receiptOf(item))
		}
		after = page.Next
	}
}

// end leaves only the last batches of the consumers. A library that is reused also has a new stream under the same name.
func (l *libraryScript) end() {
	s := l.status() // it has none after its end
	l.call(l.name, "close", ``)
	s.Commit++
	l.stored[l.name] = s
	if l.is("reused") {
		delete(l.stored, l.name) // another group takes the name, and inherits the batches
		l.call(l.name, "edit", string(encode(edit{Events: slices.Repeat([]event{{[]string{"anew"}, " again"}}, takenItems+2)})))
		receipts := readReceipts(l, events)
		must(l.t, expect(len(receipts) == takenItems+2, "the new stream of %s has %d items", l.name, len(receipts)))
		for _, consumer := range []string{"notify again", "audit again"} {
			l.Reads = append(l.Reads, l.got(span{consumer, 1, 1 << 30}, string(encode(digestOf(receipts)))))
		}
	}
	l.always(l.step(l.name, "scan", `"books"`, `{"Count":0}`))
}

// scans returns the queries that read each table and index whole. They wait for the indexes that are being built.
func (l *libraryScript) scans() (steps []step) {
	scan := func(name string, want digest) {
		s := l.step(l.name, "scan", strconv.Quote(name), string(encode(want)))
		s.Await = slices.Contains([]string{"books by shelf", "books by code", "loans by fee"}, name)
		steps = append(steps, s)
	}
	sorted := func(by func(a, b book) int) []book {
		return slices.SortedFunc(maps.Values(l.books), func(a, b book) int { return cmp.Or(by(a, b), cmp.Compare(a.ID, b.ID)) })
	}
	scan("books", digestOf(sorted(func(a, b book) int { return 0 })))
	byShelf := sorted(func(a, b book) int { return cmp.Compare(a.Shelf, b.Shelf) })
	scan("books by title", digestOf(sorted(func(a, b book) int { return cmp.Compare(a.Title, b.Title) })))
	scan("books by shelf", digestOf(slices.DeleteFunc(byShelf, func(b book) bool { return b.Shelf == 0 })))
	scan("books by code", digestOf(sorted(func(a, b book) int { return cmp.Compare(b.ID, a.ID) })))
	scan("loans", digestOf(l.loans))
	scan("loans by fee", digestOf(slices.SortedFunc(slices.Values(l.loans), func(a, b loan) int { return cmp.Compare(a.Fee, b.Fee) })))
	scan("blobs", digestOf(l.blobs))
	return steps
}

// expectRows notes the rows, and that the release's keys, cursors and positions stay valid.
func (l *libraryScript) expectRows() {
	l.Reads = append(l.Reads, l.scans()...)
	l.read(l.name, "loan", string(encode(l.loans[4].Key)))
	page, err := pageOfTitles.Call(l.t.Context(), l.node, l.name, "")
	must(l.t, err)
	l.read(l.name, "titles", strconv.Quote(page.Next))
	changes, err := bookChanges.Read(l.t.Context(), l.node, l.name, group.Position{}, takenItems)
	must(l.t, err)
	l.read(l.name, "changes.read", fmt.Sprintf(`{"after":%q,"limit":1}`, changes.Next))
	l.read(l.name, "memos.read", `{}`)
}

// expectTicks starts a recurring timer that fires at once. Two hours later it has fired once more, for both times that it missed.
func (l *libraryScript) expectTicks() {
	first, err := startTicking.Call(l.t.Context(), l.node, l.name)
	must(l.t, err)
	l.until(l.name, "ticks", ``, `1`)
	next := func(hours time.Duration) step {
		return l.step(l.name, "timers", ``, string(encode([]group.Timer{{Key: "hourly", At: first.Add(hours * time.Hour), Every: time.Hour}})))
	}
	l.Writes = append(l.Writes, next(1), l.step(l.name, "ticks", ``, `1`))
	l.Later = append(l.Later, awaited(l.step(l.name, "ticks", ``, `2`)), next(3))
}

// lockRows commits a transaction below each prefix. One participant has not heard the decision, so its rows are still in its lock.
func (r *recorder) lockRows(prefixes ...string) {
	added := []book{{1, "in a lock", "ann", 1, 2020}}
	for _, prefix := range prefixes {
		var steps []group.Step
		for _, name := range []string{prefix + "a", prefix + "b unheard", prefix + "c"} { // of only two, the last would decide
			r.addLibrary(name, libraries)
			steps = append(steps, editLibrary.On(name, edit{Books: added}))
			for _, scan := range []string{`"books"`, `"books by title"`} {
				r.Reads = append(r.Reads, awaited(r.step(name, "scan", scan, string(encode(digestOf(added))))))
			}
		}
		r.Reads = append(r.Reads, awaited(r.step(prefix+"b unheard"+inboxSuffix, "got", string(encode(span{"export", 1, 1 << 30})), `{"Count":1}`)))
		must(r.t, group.Transact(r.t.Context(), r.node, steps...))
		r.awaitHeld(protocol.RequestResolve, prefix+"b unheard")
	}
}
