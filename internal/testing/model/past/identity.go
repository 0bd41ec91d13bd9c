package past

import (
	"context"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/state/projection"
)

// A rewind that gives a name to another object also replaces its stream. The present then no longer shows the commands
// that came just before the rewind, so the model finds them with a scan.

// newsAround returns the entries around a rewind that the model lacks. It applies those of a replaced stream itself.
func (r *runner) newsAround(w *rewinding, o *object, got picture, canceled bool) []entry {
	now, then := o.last(), o.versions[w.targets[o].first]
	continues := startsWith(got.Log, now.log) && got.Trail == now.Trail+marksOf(got.Log[len(now.log):])
	sameObject := then.identity == now.identity && !now.blank()
	if sameObject || (canceled && continues && !now.blank()) {
		return r.news(o, got.Log)
	}
	before := r.logBeforeRewind(o)
	revived := len(then.log) > 0 && startsWith(got.Log, then.log) // only the rewind can have brought these entries back
	if now.blank() && continues && len(before) == 0 && (canceled && !revived || then.blank()) {
		return r.news(o, got.Log) // the object was created after the rewind, or the rewind has left it untouched
	}
	r.follow(o, before)
	after := r.outcome(w, o, o.versions).log
	if !startsWith(got.Log, after) {
		r.failOn(o, "a rewind leaves another stream", "%v, and not %v", got.Log, after)
		return nil
	}
	return got.Log[len(after):]
}

// logBeforeRewind returns the stream of an object just before the last rewind.
func (r *runner) logBeforeRewind(o *object) []entry {
	log, stored := slices.Clip(o.last().log), r.storedEntries(o)
	present := r.present(o).Log // it has all that has come after the rewind and before the scan
	for _, e := range stored {
		seen := func(v *version) bool { return slices.Contains(v.log, e) }
		ringsAgain := r.ops[e.ID].Rings && !slices.ContainsFunc(o.versions, seen)
		if (r.ops[e.ID].place == nil || ringsAgain) && !slices.Contains(present, e) {
			log = append(log, e)
		}
	}
	if time.Duration(r.now()-r.rewinds.undo)+r.skew() >= r.settings.Keep {
		r.GiveUp("the stream that a rewind has replaced may have been trimmed")
	}
	return log
}

// storedEntries scans the stream of a name. A scan also shows the items that earlier objects have left there.
func (r *runner) storedEntries(o *object) (all []entry) {
	part := relation.Part{Table: r.relation("log"), Objects: relation.Objects{Names: []string{o.name}}}
	r.insist("scan of the stream of "+o.name, func(ctx context.Context, n Node) error {
		all = nil
		return n.Scanner.Scan(ctx, relation.Scan{Parts: []relation.Part{part}}, func(b relation.Batch) (err error) {
			v, cells := make([]relation.Value, len(part.Table.Columns)), b.Cells
			for range b.Rows {
				if cells, err = relation.ReadRow(v, cells); err != nil {
					return err
				}
				f := v[len(projection.Builtin(relation.Stream)):]
				all = append(all, entry{
					int(f[0].Int), string(f[1].Bytes), f[2].Int != 0, f[3].Int, f[4].Int, time.Duration(f[5].Int),
				})
			}
			return nil
		})
	})
	return all
}

func startsWith(log, start []entry) bool {
	return len(log) >= len(start) && slices.Equal(log[:len(start)], start)
}
