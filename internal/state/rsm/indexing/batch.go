package indexing

import (
	"bytes"
	"errors"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// A batcher makes one globalindex.Batch.
type batcher struct {
	*view
	globalindex.Batch
	policy *globalindex.Policy
}

// fetch returns the oldest changes in the queue, and a step of one pass. If only is not empty, the passes of other indexes stay where they are.
func (v *view) fetch(only string) (globalindex.Batch, error) {
	b := batcher{view: v, Batch: globalindex.Batch{Group: v.Group}, policy: followed(v.State, nil)}
	if b.policy == nil {
		return b.Batch, nil // its version is older than any
	}
	if b.Policy = b.policy.Version; v.Ledger.Dormant() {
		return b.Batch, nil
	}
	b.addQueue()
	var failure error
	for _, x := range b.policy.Indexes {
		switch p, encoded := v.pass(x.Name); {
		case encoded == nil || only != "" && x.Name != only:
		case p.Builds:
			b.Waits = true
		case b.Done.Pass != nil:
			b.More = true
		default:
			if err := b.addPass(x.Shape, p, encoded); err != nil {
				failure, b.More = err, true
			}
		}
	}
	if failure != nil && len(b.Done.Queue) == 0 && b.Done.Pass == nil && !b.Waits { // otherwise the other indexes go on
		if only == "" { // no reader waits, so this is no reason to hand the object to another build
			failure = errors.New(failure.Error())
		}
		return globalindex.Batch{}, failure
	}
	return b.Batch, nil
}

func (b *batcher) changesOf(x globalindex.Shape) *globalindex.Changes {
	i := slices.IndexFunc(b.Changes, func(c globalindex.Changes) bool { return c.Shape == x })
	if i < 0 {
		i, b.Changes = len(b.Changes), append(b.Changes, globalindex.Changes{Shape: x})
	}
	return &b.Changes[i]
}

// add stamps an entry with the next log index, since a query may see the rows of an entry that is not applied whole.
func (b *batcher) add(c *globalindex.Changes, place globalindex.Place) {
	c.Add = append(c.Add, globalindex.Entry{Place: place, Stamp: b.stamp().Next(), Life: globalindex.LifeOf(b.Ledger.Life())})
}

// addQueue sends only the last change of each entry. A removal counts only if the row is absent now, because the queue may not have all later changes.
func (b *batcher) addQueue() {
	var changes []change
	size := 0
	for key, value := range b.rows.Scan(queueSpace, rows.Range{}) {
		if b.More = len(changes) == b.stepEntries() || size > stepBytes; b.More {
			break
		}
		c, _ := changeFormat.Decode(value)
		changes, size, b.Done.Queue = append(changes, c), size+len(value), key
	}
	type entry struct{ index, key, row string }
	seen := make(map[entry]bool, len(changes))
	for _, c := range slices.Backward(changes) {
		x, e := b.policy.Find(c.Index), entry{c.Index, string(c.Key), string(c.Row)}
		if x == nil || seen[e] {
			continue
		}
		seen[e] = true
		to, place := b.changesOf(x.Shape), globalindex.Place{Key: c.Key, Object: b.Name, Row: c.Row}
		if c.Added && !x.Unique {
			b.add(to, place)
			continue
		}
		p, _ := b.pass(x.Name)
		switch found := b.rowsAt(x.Shape, &place); {
		case len(found) > 0:
			if b.add(to, place); len(found) > 1 {
				to.Twice = append(to.Twice, c.Key)
			}
		case !x.Unique || !p.Builds && !b.mayGet(x.Name, c.Key):
			to.Remove = append(to.Remove, globalindex.Entry{Place: place, Stamp: b.stamp()})
		}
	}
}

func (b *batcher) addPass(x globalindex.Shape, p pass, encoded []byte) (err error) {
	var places []globalindex.Place
	var next []byte
	if x.Unique {
		places, next = b.ownEntries(x, p.From)
	} else if places, next, err = b.placesFrom(x, p.From); err != nil {
		return err
	}
	to := b.changesOf(x)
	for i, place := range places {
		if x.Unique && i > 0 && bytes.Equal(place.Key, places[i-1].Key) {
			to.Twice = append(to.Twice, place.Key)
		} else {
			b.add(to, place)
		}
	}
	b.Done.Pass, b.More = &globalindex.Pass{Index: x.Name, From: encoded, To: next}, b.More || next != nil
	return nil
}

// ownEntries returns those of a unique index from a key on, for one step. It has a key at most twice.
func (b *batcher) ownEntries(x globalindex.Shape, from []byte) (places []globalindex.Place, next []byte) {
	size := 0
	for entry, value := range b.rows.Scan(entrySpace(x.Name), rows.Range{Low: from}) {
		key, n := keyIn(entry, value), len(places)
		switch repeats := n > 0 && bytes.Equal(key, places[n-1].Key); {
		case !repeats && (n >= b.stepEntries() || size > stepBytes):
			return places, key
		case !repeats || n == 1 || !bytes.Equal(key, places[n-2].Key):
			places, size = append(places, globalindex.Place{Key: key, Object: b.Name}), size+len(key)
		}
	}
	return places, nil
}
