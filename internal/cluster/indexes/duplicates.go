package indexes

import (
	"context"

	"github.com/raftfleet/raftfleet/internal/cluster/indexes/shard"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
)

// A Duplicate is a key of a unique index that several rows have. It lists at most two rows of each object.
type Duplicate struct {
	Key  []byte
	Rows []globalindex.Place
}

// contestsAtOnce is how many contests a node reads from a shard at a time.
const contestsAtOnce = 200

// duplicates looks at the contested keys of a layout until it has found so many duplicates, and ends the other contests. open counts those that it cannot decide.
func (s *Service) duplicates(ctx context.Context, t target, limit int) (found []Duplicate, open int, err error) {
	for n := 0; n < t.layout.Shards && len(found) < limit; n++ {
		for q := (shard.Question{Below: t.layout.Below, Limit: contestsAtOnce}); len(found) < limit; {
			d, err := callShard(ctx, s, t, n, shard.Describe, q)
			if err != nil {
				return found, open, err
			}
			if len(d.Contests) == 0 {
				break
			}
			some, undecided, err := s.decideContests(ctx, t, n, d.Contests)
			if found, open, q.After = append(found, some...), open+undecided, d.Contests[len(d.Contests)-1].Key; err != nil {
				return found, open, err
			}
		}
	}
	return found[:min(len(found), limit)], open, nil
}

func (s *Service) decideContests(ctx context.Context, t target, n int, contests []shard.Contest) (found []Duplicate, open int, err error) {
	hits, settled := make([][]globalindex.Hit, len(contests)), make([]bool, len(contests))
	err = s.Exec.Each(len(contests), parallelCalls, func(i int) (err error) {
		hits[i], settled[i], err = s.rowsWith(ctx, t, contests[i].Key, func(string) bool { return true }, false)
		if err == nil && !settled[i] {
			err = s.settleClaims(ctx, t, n, contests[i].Key)
		}
		settled[i] = settled[i] && err == nil
		return err
	})
	var over []shard.Contest
	for i, c := range contests {
		switch {
		case len(hits[i]) > 1:
			d := Duplicate{Key: c.Key}
			for _, h := range hits[i] {
				d.Rows = append(d.Rows, h.Place)
			}
			found = append(found, d)
		case settled[i]:
			over = append(over, c)
		default:
			open++
		}
	}
	if len(over) > 0 && err == nil {
		_, err = s.write(ctx, t, n, shard.Changes{Settle: over})
	}
	return found, open, err
}

// settleClaims removes the abandoned claims of a key, so that the next look can end its contest.
func (s *Service) settleClaims(ctx context.Context, t target, n int, key []byte) error {
	found, err := s.scan(ctx, t, n, shard.Range{Keys: [][]byte{key}})
	if err != nil {
		return err
	}
	proofs, _, err := s.disproveNow(ctx, t.Index, found.Entries)
	if err == nil && len(proofs) > 0 {
		_, err = s.write(ctx, t, n, removing(proofs))
	}
	return err
}
