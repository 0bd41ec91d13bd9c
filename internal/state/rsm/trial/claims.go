package trial

import (
	"errors"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// Only other objects know whether a key of a unique global index is free. So a command runs as if it were, and the leader confirms its claims before it
// proposes the entry. If one is refused, the leader evaluates the same commands again, and the key then fails. A rollback keeps the claims, because the
// error of a command depends on them too.

// A Refusal is a claim that has met a verdict.
type Refusal struct {
	globalindex.Claim
	Err    error
	WentOn bool // the command has not failed at it
	relied bool // see globalindex.Claims.Relied
}

// Claim notes that a command takes a key. It returns the verdict if the key was refused.
func (t *Trial) Claim(c globalindex.Claim) error {
	c.Transaction = t.Transaction
	if t.tracker.on {
		if t.tracker.refuses(c) {
			return globalindex.Taken(c.Index)
		}
	} else if err := t.Leader.Verdicts.Of(&c); err != nil {
		t.refusals = append(t.refusals, Refusal{Claim: c, Err: err, relied: t.Leader.Verdicts.Old})
		return err
	}
	t.claims = append(t.claims, c)
	return nil
}

// Refusals returns those since a mark. A rollback keeps them.
func (t *Trial) Refusals(since Mark) []Refusal { return t.refusals[since.refusals:] }

// Refused returns the first verdict since a mark that matches an error, or nil.
func (t *Trial) Refused(since Mark, kind error) error {
	for _, r := range t.Refusals(since) {
		if errors.Is(r.Err, kind) {
			return r.Err
		}
	}
	return nil
}

// HasClaimed reports whether a command has tried to take a key since a mark.
func (t *Trial) HasClaimed(since Mark) bool {
	return len(t.claims) > since.claims || len(t.refusals) > since.refusals
}

// ForgetClaims drops the claims and refusals since a mark, because no answer will depend on them.
func (t *Trial) ForgetClaims(since Mark) {
	t.claims, t.refusals = t.claims[:since.claims], t.refusals[:since.refusals]
}

// noteReliance is called after each command. If it has failed at its only key, and nothing before it has changed the
// object, it has taken effect when that key was seen to be taken. Any other refusal must be confirmed.
func (t *Trial) noteReliance(before Mark, failed bool) {
	met := t.Refusals(before)
	for i := range met {
		met[i].WentOn = !failed || len(met) > 1
		met[i].relied = met[i].relied || met[i].WentOn || before.rows > 0 || before.states > 0
	}
	if failed {
		t.GiveUpClaims(before)
	}
}

// GiveUpClaims is called if the commands since a mark have failed. If they have met a duplicate, their other keys
// become Vacant. To claim these would make all commands that fail in this way queue for them.
func (t *Trial) GiveUpClaims(since Mark) {
	claims, met := t.claims[since.claims:], t.Refusals(since)
	if len(claims) == 0 || t.IsTrial || !t.Has(feature.TrackedKeys) || t.Refused(since, tables.ErrDuplicate) == nil {
		return
	}
	for i := range claims {
		claims[i].Vacant = true
	}
	for i := range met {
		met[i].relied = true
	}
}

// Claimed returns what must be confirmed for the commands so far, or nil. policy is the version that the object follows.
func (d *Draft) Claimed(policy globalindex.Version) *globalindex.Claims {
	var relied []globalindex.Claim
	for _, r := range d.refusals {
		if r.relied && errors.Is(r.Err, tables.ErrDuplicate) && !errors.Is(r.Err, globalindex.ErrSibling) && !d.IsTrial &&
			d.Has(feature.TrackedKeys) {
			relied = append(relied, r.Claim)
		}
	}
	if len(d.claims)+len(relied) == 0 || d.tracker.on {
		return nil
	}
	keys := d.claims
	if isVacant := func(c globalindex.Claim) bool { return c.Vacant }; slices.ContainsFunc(keys, isVacant) {
		relied = append(relied, slices.DeleteFunc(slices.Clone(keys), func(c globalindex.Claim) bool { return !c.Vacant })...)
		keys = slices.DeleteFunc(slices.Clone(keys), isVacant)
	}
	s := &d.State
	c := &globalindex.Claims{
		Type: s.Type.TypeName(), Object: s.Name, Stamp: globalindex.Stamp{Group: s.Group, Index: s.Index + 1}, Life: globalindex.LifeOf(s.Ledger.Life()),
		Policy: policy, Keys: keys, Relied: relied, Trial: d.IsTrial,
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
