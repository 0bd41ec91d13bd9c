package dataimport

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// A compared is a comparison of some rows of one object.
type compared struct {
	*relation.Comparison
	object string
	lines  []int // one for each verdict
}

// compare calls do until it has had all rows of a batch. The rows of an object come in their order.
func (im *Import) compare(ctx context.Context, b *batch, e relation.Edit, do func(compared)) error {
	e.Table, e.Mode, e.DryRun, e.Compare, e.Changes = *im.Table, im.Mode, true, true, b.changes
	lines, giveUp := b.lines, time.Now().Add(im.Patience)
	for len(e.Changes) > 0 {
		outcomes, err := im.Sink.Edit(ctx, e)
		if err != nil && ctx.Err() == nil && im.Retriable(err) && time.Now().Before(giveUp) {
			if err = scheduler.Sleep(ctx, scheduler.System, time.Second); err == nil {
				continue
			}
		}
		if err != nil {
			return err
		}
		sent, sentLines, answered := e.Changes, lines, 0
		e.Changes, lines, giveUp = nil, nil, time.Now().Add(im.Patience)
		for i, c := range sent {
			if i >= len(outcomes) || !fits(outcomes[i].Comparison, c) {
				return errNoComparison
			}
			n := len(outcomes[i].Comparison.Verdicts)
			do(compared{outcomes[i].Comparison, c.Object, sentLines[i][:n]})
			if answered += n; n < c.Rows {
				_, rest := im.cut(c, n)
				e.Changes, lines = append(e.Changes, rest), append(lines, sentLines[i][n:])
			}
		}
		if answered == 0 {
			return errNoComparison
		}
	}
	return nil
}

var errNoComparison = errors.New("the node has not compared the rows")

func fits(c *relation.Comparison, with relation.Change) bool {
	return c != nil && len(c.Verdicts) <= with.Rows && len(c.Keys) == len(c.Verdicts)*relation.KeyHashBytes
}

// A HistoryUse is the size of an object's history, and about the most that imports would add.
type HistoryUse struct{ Bytes, Growth int64 }

// Forecast adds what the import would do to the history of each object. It changes nothing in the fleet.
func (im *Import) Forecast(ctx context.Context, byObject map[string]HistoryUse, progress func(rows int)) error {
	rows := 0
	for b, err := range batches(im.Rows) {
		if err == nil {
			err = im.compare(ctx, b, relation.Edit{}, func(c compared) {
				byObject[c.object] = HistoryUse{c.HistoryBytes, byObject[c.object].Growth + c.Growth}
			})
		}
		if err != nil {
			return err
		}
		rows += b.rows
		progress(rows)
	}
	return nil
}

// A Loss is a row that was imported, and is no longer as the file has it.
type Loss struct {
	Line   int
	Object string
	Why    string
}

func (l *Loss) Error() string {
	return fmt.Sprintf("line %d was imported into %s, but %s", l.Line, l.Object, l.Why)
}

// A Review looks for what an import has lost.
type Review struct {
	// From and Through are the numbers of the first and last batch, from 1.
	From, Through int
	// Rewinds that began after this time may have undone the import.
	Rewinds time.Time
	// OnlyRewound ignores the objects that were not rewound.
	OnlyRewound bool
	// Replaced has objects that a Watch has noticed. Unless it is nil, all others are ignored.
	Replaced map[string]bool
}

// whyLost returns "" for a row that the program has changed, as it could have done after the import.
func (r *Review) whyLost(c *relation.Comparison, v relation.Verdict) string {
	switch {
	case c.Rewind.After(r.Rewinds):
		return "a rewind has undone it"
	case r.Replaced != nil:
		return "the object was then removed, ended or restored"
	case v == relation.Missing:
		return "it is gone"
	case !c.LastEdit:
		return "it has other values now, and the object was restored, replaced or edited since"
	}
	return ""
}

// Review compares batches that were applied with the stored rows. It returns how many rows the program has changed, or a *Loss.
func (im *Import) Review(ctx context.Context, p *Progress, r Review) (changed int, err error) {
	type rowID struct {
		object string
		key    uint64
	}
	differing, n := make(map[rowID]Loss), 0
	var gone *Loss
	for b, err := range batches(im.Rows) {
		// A later line with the same key explains a difference. That may be in the next batch, of which some rows may be applied.
		if n++; n > r.Through+1 || n > r.Through && len(differing) == 0 {
			break
		} else if err != nil {
			return 0, err
		} else if n < r.From {
			continue
		}
		err = im.compare(ctx, b, p.edit(n), func(c compared) {
			if r.OnlyRewound && !c.Rewind.After(r.Rewinds) || r.Replaced != nil && !r.Replaced[c.object] {
				return
			}
			for i, v := range c.Verdicts {
				id := rowID{c.object, binary.BigEndian.Uint64(c.Keys[i*relation.KeyHashBytes:])}
				switch loss := (Loss{c.lines[i], c.object, r.whyLost(c.Comparison, v)}); {
				case v == relation.Same:
					delete(differing, id)
				case n > r.Through:
				case v == relation.Differs:
					differing[id] = loss
				case gone == nil || loss.Line < gone.Line:
					gone = new(loss)
				}
			}
		})
		if err != nil {
			return 0, err
		} else if gone != nil {
			return 0, gone
		}
	}
	for _, loss := range differing {
		if loss.Why != "" && (gone == nil || loss.Line < gone.Line) {
			gone = &loss
		}
	}
	if gone != nil {
		return 0, gone
	}
	return len(differing), nil
}
