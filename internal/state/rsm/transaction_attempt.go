package rsm

// An Attempt is a way to lock the participants of a transaction. Each lock, prepare, release and decision names one. A transaction of more than two
// groups begins with Parallel, and can fall back to Ordered once. Others, and all before AnswerRules, have only Ordered.
//
// To fall back is an entry of the coordinator, and comes before any release. A deposed leader may have got all locks of the parallel attempt, and from
// that entry on its decision is ignored. So no decision commits a lock that is released.
type Attempt uint64

const (
	// Ordered locks one group after another, by name. Its locks stay until the decision.
	Ordered Attempt = iota
	// Parallel asks all groups at once. Its locks can be released, if their names come after the Conflict of the coordinator's lock.
	Parallel
	// Direct marks the prepare of a direct transaction. Its lock is an Ordered one.
	Direct
)

// fallBack ends the parallel attempt in the coordinator. The first conflict counts, since its sender relies on the locks of earlier names. The answer is
// that of an inquiry.
func (c *clerk) fallBack(id ID, conflict string) Answer {
	if l, held := c.Ledger.Lock(id); held && l.Coordinator == "" && l.Attempt == Parallel {
		l.Attempt, l.Conflict = Ordered, conflict
		c.set(lockKey, l.encode())
	}
	return c.inquire(id, "")
}

// releaseAttempt drops a participant's lock, unless another attempt has it.
func (c *clerk) releaseAttempt(id ID, attempt Attempt) {
	if l, held := c.Ledger.Lock(id); held && l.Coordinator != "" && l.Attempt == attempt {
		c.release(&l, false, 0)
	}
}

// Conflicts reports whether an item is a prepare that does not wait, of another transaction than the holder.
func Conflicts(it *Item, holder ID) bool {
	if it.Kind != ItemRequest {
		return false
	}
	r := peekItem(it.Body)
	return r.Kind == RequestPrepare && r.Brief && r.ID != holder
}

// StatusResult returns an encoded answer that promises nothing, so that a leader can give it without an entry: StatusBusy for an item that Conflicts,
// or StatusPending for an inquiry.
func StatusResult(s Status) []byte { return appendNumbers([]byte{resultOK}, uint64(s), 0, 0) }
