package trial

import (
	"errors"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// Only other objects know whether a key of a unique global index is free. So a command runs as if it were, and the leader confirms its claims before it
// proposes the entry. If one is refused, the leader evaluates the same commands again, and the key then fails. A rollback keeps the claims, because the
// error of a command depends on them too.

// Claim notes that a command takes a key. It returns the verdict if the key was refused.
func (t *Trial) Claim(c globalindex.Claim) error {
	c.Transaction = t.Transaction
	if err := t.Leader.Verdicts.Of(&c); err != nil {
		if errors.Is(err, globalindex.ErrSibling) {
			t.Sibling = err
		}
		return err
	}
	t.claims = append(t.claims, c)
	return nil
}

// Claimed returns what must be confirmed for the commands so far, or nil. policy is the version that the object follows.
func (d *Draft) Claimed(policy globalindex.Version) *globalindex.Claims {
	if len(d.claims) == 0 {
		return nil
	}
	s := &d.State
	c := &globalindex.Claims{
		Type: s.Type.TypeName(), Object: s.Name, Stamp: globalindex.Stamp{Group: s.Group, Index: s.Index + 1}, Life: globalindex.LifeOf(s.Ledger.Life()),
		Policy: policy, Keys: d.claims, Trial: d.IsTrial,
	}
	c.Doubtful = slices.ContainsFunc(d.claims, func(c globalindex.Claim) bool { return c.Transaction != [16]byte{} }) || s.Ledger.Locked()
	for _, run := range d.Runs {
		c.Doubtful = c.Doubtful || run.Err != nil
	}
	return c
}

// reclaim repeats the claims of changes that were recorded earlier.
func (t *Trial) reclaim(claims []globalindex.Claim) error {
	for _, c := range claims {
		if err := t.Claim(c); err != nil {
			return err
		}
	}
	return nil
}

// ReindexState tells the Indexer that the state is about to become data.
func (t *Trial) ReindexState(data []byte, rewinds bool) error {
	if t.Indexer == nil {
		return nil
	}
	return t.Indexer.Changed(tables.Change{Old: t.data, New: data, Rewinds: rewinds})
}

// NotedRows returns the rows with all changes so far, for reads on which a result depends.
func (t *Trial) NotedRows() rows.Reader {
	if t.reads == nil {
		return t.Journal()
	}
	return &rows.Noting{Reader: t.Journal(), Reads: &t.reads.Rows}
}

// PutOffTimers leaves the timers that are due to the next entry.
func (d *Draft) PutOffTimers() { d.TimersWait = true }
