package wal

import "slices"

// An indexer applies the records that recovery has read to the index. With a million members that takes as long as the
// reading, so it has a goroutine of its own. The index may be used only after finish.
type indexer struct {
	members *table
	found   *foundLogs

	filling    []foundRecord
	full, free chan []foundRecord
	done       chan struct{}
	fetched    uint64 // only keeps the compiler from dropping the reads of fetch
}

type foundRecord struct {
	member Member
	queued
	at place
}

const (
	recordsInChunk = 2048
	chunksInFlight = 3
	fetchedAtOnce  = 32
)

func startIndexer(members *table, found *foundLogs) *indexer {
	x := &indexer{
		members: members, found: found, done: make(chan struct{}),
		full: make(chan []foundRecord, chunksInFlight), free: make(chan []foundRecord, chunksInFlight),
	}
	for range chunksInFlight - 1 {
		x.free <- nil
	}
	go x.run()
	return x
}

func (x *indexer) add(r *record, at place) {
	x.filling = append(x.filling, foundRecord{member: r.member, at: at, queued: queued{
		kind: r.kind, hasState: r.hasState, count: r.count, first: r.first, base: r.base, baseTerm: r.baseTerm,
		state: r.state,
	}})
	if len(x.filling) == recordsInChunk {
		x.full <- x.filling
		x.filling = <-x.free
	}
}

// finish waits until all records are applied.
func (x *indexer) finish() {
	x.full <- x.filling
	close(x.full)
	<-x.done
}

func (x *indexer) run() {
	defer close(x.done)
	for chunk := range x.full {
		for some := range slices.Chunk(chunk, fetchedAtOnce) {
			x.fetch(some)
			for i := range some {
				x.members.apply(some[i].ml, &some[i].queued, some[i].at)
			}
		}
		x.free <- chunk[:0]
	}
}

// fetch finds the indexes of some records, and brings them into the CPU's cache. The misses of such short loops
// overlap, while those between the locks of apply would come one by one.
func (x *indexer) fetch(records []foundRecord) {
	var slots [fetchedAtOnce]**memberLog
	for i := range records {
		slots[i] = x.found.slot(records[i].member.Group)
	}
	for i := range records {
		records[i].ml = *slots[i]
	}
	var sum uint64
	for i := range records {
		if ml := records[i].ml; ml != nil {
			sum += ml.member.ID + ml.last + uint64(ml.metas) + ml.nextLast
		}
	}
	for i := range records {
		ml := x.found.find(records[i].member, slots[i])
		if records[i].ml = ml; len(ml.extents) > 0 {
			sum += ml.extents[len(ml.extents)-1].first
		}
	}
	x.fetched = sum
}
