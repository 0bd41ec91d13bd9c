package backup

import (
	"context"
	"crypto/sha256"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

const (
	// BatchSize is how many groups a BatchSource gets at most.
	BatchSize = 512
	// pointBatches is how many batches a point reads at a time.
	pointBatches = 8

	// The groups that a pass of batches has left get another one, unless they are at most fewLeft, or the pass has
	// written less than one in minGain of its groups.
	fewLeft = 32
	minGain = 8
)

// A BatchSource reads the small states of many groups, which costs much less than a Source for each. It may leave out
// any group, and may then be asked for it again. It passes each state to use at most once, may call use concurrently,
// and returns the errors of use and ctx.
type BatchSource func(ctx context.Context, groups []ident.GroupID, use func([]SmallState) error) error

// A SmallState is what a BatchSource has read of one group.
type SmallState struct {
	At        int    // the group's position in the batch
	Index     uint64 // see Group
	Unsettled bool
	Body      []byte // valid until use returns
}

// ParallelBatches returns how many batches the job reads at a time.
func (j *Job) ParallelBatches() int {
	if j.Urgent {
		return pointBatches
	}
	return 1
}

// AnswerShare returns how many answers of the job share the room of one. Calls wait behind them, so a series
// keeps them small also for its bases.
func (j *Job) AnswerShare() int {
	if j.Link {
		return pointBatches
	}
	return 1
}

// addSmall writes the groups that the BatchSource provides, and returns the others.
func (c *creation) addSmall(ctx context.Context, groups []*Group) (rest []*Group, _ error) {
	if c.ReadBatch == nil {
		return groups, nil
	}
	var candidates []*Group
	for _, g := range groups {
		if c.rows[g.ID] == "" {
			candidates = append(candidates, g)
		} else { // its tables were large
			rest = append(rest, g)
		}
	}
	// In an overloaded fleet, thousands of members are busy or behind at any moment. Most are ready a little later, so
	// the passes go on while they pay.
	for {
		asked := len(candidates)
		left, err := c.addBatches(ctx, candidates)
		if candidates = left; err != nil || len(left) <= fewLeft || asked-len(left) < asked/minGain {
			return append(rest, left...), err
		}
	}
}

// addBatches makes one pass over some groups, and returns those that are left, in the same memory.
func (c *creation) addBatches(ctx context.Context, groups []*Group) ([]*Group, error) {
	batches := slices.Collect(slices.Chunk(groups, BatchSize))
	err := c.exec.Each(len(batches), c.ParallelBatches(), func(i int) error { return c.addBatch(ctx, batches[i]) })
	return slices.DeleteFunc(groups, func(g *Group) bool { return g == nil }), err
}

// addBatch sets the groups that it has written to nil.
func (c *creation) addBatch(ctx context.Context, batch []*Group) error {
	ids := make([]ident.GroupID, len(batch))
	for i, g := range batch {
		ids[i] = g.ID
	}
	return c.ReadBatch(ctx, ids, func(states []SmallState) error {
		if err := c.writing.Lock(ctx, c.exec); err != nil {
			return err
		}
		defer c.writing.Unlock()
		for _, s := range states {
			g := *batch[s.At]
			g.Index, g.Unsettled, batch[s.At] = s.Index, s.Unsettled, nil
			if err := c.writeSmall(g, s.Body); err != nil {
				return err
			}
		}
		return nil
	})
}

// writeSmall writes a state, or refers to the base if that has the same one.
func (c *creation) writeSmall(g Group, state []byte) error {
	if before, ok := c.comparableBase(&g); ok {
		sum := sha256.New()
		sum.Write(state)
		if sumOf(sum) == before.Sum {
			c.w.List(before.inBase(g))
			return nil
		}
	}
	if err := c.w.Begin(g); err != nil {
		return err
	}
	if _, err := c.w.Write(state); err != nil {
		return err
	}
	return c.w.End()
}
