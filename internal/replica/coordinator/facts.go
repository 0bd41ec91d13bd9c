package coordinator

import (
	"context"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// An IndexPoster is a Poster that can read global indexes, and confirm globalindex.Facts.
type IndexPoster interface {
	ReadIndex(context.Context, *globalindex.Read) (globalindex.Result, error)
}

// keyTime limits how long a transaction keeps its objects locked to confirm keys. The function then runs again, and
// gets the error.
const keyTime = 3 * time.Second

// confirmFacts checks what the steps with the role Absent say. They cannot be locked, so this comes after all groups
// are. The transaction takes effect at that moment.
func (c *coordination) confirmFacts(ctx context.Context, p *part) error {
	indexes, canRead := c.poster.(IndexPoster)
	reads, err := c.readsFor(p.steps)
	if !canRead || err != nil {
		return protocol.ErrBadRequest
	}
	keys := slices.IndexFunc(p.steps, func(s typedef.Step) bool { return s.Group == globalindex.Reserved })
	if keys >= 0 { // two transactions with the lookups of release 6 can wait for each other, and one should give up first
		limited, cancel := c.poster.WithTimeout(ctx, keyTime-keyTime/2*time.Duration(c.lock.ID[1])/256)
		defer cancel()
		ctx = limited
	}
	results := make([]globalindex.Result, len(reads))
	err = c.each(len(reads), typedef.MaxGroups, func(i int) (err error) {
		results[i], err = indexes.ReadIndex(ctx, &reads[i])
		return err
	})
	if err != nil && keys < 0 {
		return err
	}
	p.vote = voteFailed
	switch found := results[0].Survey; {
	case err != nil, slices.ContainsFunc(results,
		func(r globalindex.Result) bool { return r.NotReady != "" || len(r.Hits) > 0 }):
		p.outcome = transaction.Conflict(max(keys, 0))
	case found.Contended:
		p.outcome = transaction.Contended(keys)
	case found.Changed != "":
		p.outcome = transaction.Conflict(max(0, slices.IndexFunc(p.steps, func(s typedef.Step) bool {
			return s.Group == found.Changed
		})))
	default:
		p.vote = voteLocked
	}
	return nil
}

// readsFor returns the read that confirms all facts, followed by the lookups of a caller of release 6.
func (c *coordination) readsFor(steps typedef.Steps) (reads []globalindex.Read, err error) {
	facts := &globalindex.Facts{Transaction: c.lock.ID}
	for _, s := range steps {
		if s.Group != globalindex.Reserved {
			facts.Absent = append(facts.Absent, s.Group)
		} else if reads, err = globalindex.MissesFormat.Decode(s.Value); err != nil {
			return nil, err
		}
	}
	confirm := facts.Read(globalindex.Confirm)
	if len(reads) == 1 && reads[0].Facts != nil {
		facts.Indexes, facts.Called = reads[0].Facts.Indexes, reads[0].Facts.Called
		confirm.Prefix, reads = reads[0].Prefix, nil
	}
	return append([]globalindex.Read{*confirm}, reads...), markMoves(facts, c.steps)
}

// markMoves adds the keys that steps have claimed as moves. Uniqueness depends on this, so it takes nothing on trust
// from the caller: each such key must have a fact, and only one destination.
func markMoves(facts *globalindex.Facts, steps typedef.Steps) error {
	type typedKey struct {
		typeName string
		globalindex.Key
	}
	moves := make(map[typedKey]string)
	for _, s := range steps {
		for _, key := range s.Moves {
			if moves[typedKey{s.Type, key}] != "" {
				return protocol.ErrBadRequest
			}
			moves[typedKey{s.Type, key}] = s.Group
		}
	}
	for _, x := range facts.Indexes {
		for i := range x.Keys {
			key := typedKey{x.Type, globalindex.Key{Index: x.Shape.Name, Key: x.Keys[i].Key}}
			x.Keys[i].MovesTo = moves[key]
			delete(moves, key)
		}
	}
	if len(moves) > 0 {
		return protocol.ErrBadRequest
	}
	return nil
}
