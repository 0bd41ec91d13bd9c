package consensus

import (
	"fmt"
	"sort"
)

// raftLog is the log of one member. It knows the term of every entry. In memory it has the entries that are not durable or not
// committed, and as many others as the cache allows. It reads the rest from storage.
//
//	 base           memFirst                      last
//	  │  on storage    │   in memory                │
//	──┼────────────────┼────────────────────────────┤
//	        snapIndex, committed, handed, durable, unsaved lie anywhere between,
//	        where  handed ≤ committed,  unsaved ≥ memFirst,  durable ≥ memFirst-1
//
// If memory still has entries that are in the snapshot, base is memFirst-1. So a follower that is a little behind needs
// no snapshot.
type raftLog struct {
	storage Storage

	snapIndex, snapTerm uint64 // the last entry in the newest snapshot
	base, baseTerm      uint64 // the entry before the first available one
	terms               []termRun
	firstTerms          [1]termRun // where terms begins, see inline
	last                uint64

	memory      ring // the entries from memFirst to last
	memFirst    uint64
	memoryBytes uint64

	unsaved uint64 // the first entry that was not yet handed out in a Write
	durable uint64 // everything up to here is on disk, as it is in this log
}

// termRun is a range of entries with the same term. It ends where the next run begins.
type termRun struct{ first, term uint64 }

func (l *raftLog) reset(index, term uint64) {
	l.snapIndex, l.snapTerm = index, term
	l.base, l.baseTerm = index, term
	l.terms = l.firstTerms[:0]
	l.last = index
	l.memory = ring{}
	l.memFirst, l.memoryBytes = index+1, 0
	l.unsaved = index + 1
}

// term returns the term of the entry at index, false if the log does not know it.
func (l *raftLog) term(index uint64) (uint64, bool) {
	switch {
	case index == l.base:
		return l.baseTerm, true
	case index == l.snapIndex:
		return l.snapTerm, true
	case index < l.base || index > l.last:
		return 0, false
	}
	if newest := &l.terms[len(l.terms)-1]; index >= newest.first {
		return newest.term, true
	}
	i := sort.Search(len(l.terms), func(i int) bool { return l.terms[i].first > index })
	return l.terms[i-1].term, true
}

func (l *raftLog) lastTerm() uint64 {
	if n := len(l.terms); n > 0 {
		return l.terms[n-1].term
	}
	return l.baseTerm
}

func (l *raftLog) matches(index, term uint64) bool {
	t, ok := l.term(index)
	return ok && t == term
}

// noteTerm records the term of an entry that is being appended.
func (l *raftLog) noteTerm(index, term uint64) {
	if l.lastTerm() != term || len(l.terms) == 0 {
		l.terms = append(l.terms, termRun{index, term})
	}
}

func (l *raftLog) append(e Entry) {
	l.noteTerm(e.Index, e.Term)
	l.memory.push(e)
	l.memoryBytes += entrySize(&e)
	l.last = e.Index
}

// truncate removes the entries from index on. None of them may be committed.
func (l *raftLog) truncate(index uint64) {
	for n := len(l.terms); n > 0 && l.terms[n-1].first >= index; n-- {
		l.terms = l.terms[:n-1]
	}
	if index < l.memFirst {
		l.memory, l.memFirst, l.memoryBytes = ring{}, index, 0
	} else {
		for i := index; i <= l.last; i++ {
			l.memoryBytes -= entrySize(l.inMemory(i))
		}
		l.memory.dropBack(int(l.last + 1 - index))
	}
	l.last = index - 1
	l.unsaved = min(l.unsaved, index)
	l.durable = min(l.durable, index-1)
}

// inMemory returns the entry at an index that is in memory.
func (l *raftLog) inMemory(index uint64) *Entry { return l.memory.at(int(index - l.memFirst)) }

// spanWithin returns the end (exclusive) and the size of the longest run of entries that starts at lo, ends before hi
// and fits in maxBytes. The run has at least one entry. All its entries must be in memory.
func (l *raftLog) spanWithin(lo, hi, maxBytes uint64) (end, bytes uint64) {
	for end = lo; end < hi; end++ {
		size := entrySize(l.inMemory(end))
		if end > lo && bytes+size > maxBytes {
			break
		}
		bytes += size
	}
	return end, bytes
}

// appendTo appends the entries from lo on and below hi to dst. They must be in memory.
func (l *raftLog) appendTo(dst []Entry, lo, hi uint64) []Entry {
	n := len(dst)
	need := n + int(hi-lo)
	if cap(dst) < need {
		grown := make([]Entry, n, max(need, 2*cap(dst), 16))
		copy(grown, dst)
		dst = grown
	}
	dst = dst[:need]
	l.memory.copyTo(dst[n:], int(lo-l.memFirst))
	return dst
}

// fromStorage reads entries of [lo, hi) that are no longer in memory, and checks their terms.
func (l *raftLog) fromStorage(lo, hi, maxBytes uint64) ([]Entry, error) {
	hi = min(hi, l.memFirst)
	entries, err := l.storage.Entries(lo, hi, maxBytes)
	if err != nil {
		return nil, fmt.Errorf("consensus: read entries %d to %d: %w", lo, hi-1, err)
	}
	if len(entries) == 0 || uint64(len(entries)) > hi-lo {
		return nil, fmt.Errorf("consensus: read entries %d to %d: storage gave %d entries", lo, hi-1, len(entries))
	}
	for i := range entries {
		if e := &entries[i]; e.Index != lo+uint64(i) || !l.matches(e.Index, e.Term) {
			return nil, fmt.Errorf("consensus: read entry %d: storage gave entry %d of term %d, which is not in this log", lo+uint64(i), e.Index, e.Term)
		}
	}
	return entries, nil
}

// atMost returns the index and term of the last entry up to index whose term is at most term. It serves to compare this
// log with another one that has the entry (index, term). Up to there, that log has no higher term, so no entry after
// the returned one can match.
func (l *raftLog) atMost(index, term uint64) (uint64, uint64) {
	index = min(index, l.last)
	for i := len(l.terms) - 1; i >= 0; i-- {
		run := l.terms[i]
		if run.first > index {
			continue
		}
		if run.term <= term {
			return index, run.term
		}
		index = run.first - 1
	}
	return min(index, l.base), l.baseTerm
}

// evict removes durable and committed entries from memory, the oldest first: applied ones beyond soft bytes, others beyond hard.
func (l *raftLog) evict(applied, committed uint64, soft, hard uint64) {
	for l.memory.count > 0 && l.memoryBytes > soft {
		e := l.memory.at(0)
		if e.Index > l.durable || e.Index > committed || (e.Index > applied && l.memoryBytes <= hard) {
			break
		}
		l.memoryBytes -= entrySize(e)
		l.memory.dropFront(1)
		l.memFirst++
	}
	if soft == 0 {
		l.memory.release()
	}
	l.rebase()
}

// compact records that there is a snapshot of the state at index.
func (l *raftLog) compact(index, term uint64) {
	l.snapIndex, l.snapTerm = index, term
	// The snapshot is durable, even if the writes of its last entries are not yet.
	l.durable = max(l.durable, index)
	l.rebase()
}

// rebase forgets the entries that are neither in memory nor in storage.
func (l *raftLog) rebase() {
	base := min(l.snapIndex, l.memFirst-1)
	if base <= l.base {
		return
	}
	l.baseTerm, _ = l.term(base)
	l.base = base
	drop := 0
	for drop+1 < len(l.terms) && l.terms[drop+1].first <= base+1 {
		drop++
	}
	if base == l.last {
		drop = len(l.terms)
	}
	l.terms = append(l.terms[:0], l.terms[drop:]...)
	if len(l.terms) == 0 {
		l.terms = l.firstTerms[:0]
	}
}
