package indexes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes/shard"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A rewind or a restore changes many rows at once, and must not fail halfway. So it makes no claims. It first adds entries for all keys that its objects
// gain, and only then asks who else has them. Another object either has its entry by then and is asked, or finds the reserved one in its way.

const (
	// reservedKeys is how many keys are reserved or checked at a time.
	reservedKeys = 4000
	// settleTime is how long work on many keys waits for the claims and transactions that are in flight.
	settleTime = 5 * time.Second
)

// UniqueShapes returns the fleet's unique indexes by type, as far as this node knows.
func (s *Service) UniqueShapes() map[string][]globalindex.Shape {
	var all map[string][]globalindex.Shape
	if records := s.Catalog.Indexes(); records != nil {
		for _, x := range records.All {
			if !x.Unique || x.Dropped {
				continue
			}
			if all == nil {
				all = make(map[string][]globalindex.Shape)
			}
			all[x.Type] = append(all[x.Type], x.Shape)
		}
	}
	return all
}

// Reserve adds entries for the keys that objects gain. Each object must give no proofs until it has its rows, see globalindex.Entry.
func (s *Service) Reserve(ctx context.Context, of globalindex.Shifts) error {
	var entries []globalindex.Entry
	for _, shift := range of.All {
		if shift.Rows > 0 {
			entries = append(entries, shift.Entry)
		}
	}
	for some := range slices.Chunk(entries, reservedKeys) {
		err := s.withRecord(ctx, &of, func(ctx context.Context, x *globalindex.Index) error {
			for _, t := range targets(x) {
				if err := s.writeAll(ctx, t, some, adding); err != nil && !(errors.Is(err, errMoved) && t.layout.Stage == globalindex.Retired) {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// withRecord calls do with the record of an index within the time of one call, and again if its layouts have changed. Its error names no object.
func (s *Service) withRecord(ctx context.Context, of *globalindex.Shifts, do func(context.Context, *globalindex.Index) error) error {
	ctx, cancel := s.Router.WithTimeout(ctx)
	defer cancel()
	err := errMoved
	for errors.Is(err, errMoved) {
		records := s.Catalog.Indexes()
		if x := live(records, of.Type, of.Shape); x != nil {
			err = do(ctx, x)
		} else {
			err = notReady("it has just been dropped or changed")
		}
	}
	if err == nil {
		return nil
	}
	why, own := errors.AsType[notReady](err)
	if !own {
		why = "one of its shards, or an object that may have a key, does not answer"
		s.Log.Warn("the keys of a rewind, a restore or an import cannot be checked", "type", of.Type, "index", of.Shape.Name,
			"error", err)
	}
	return globalindex.Unavailable(of.Shape.Name, string(why))
}

// A Conflict is a key that an object cannot get. Its error matches group.ErrDuplicate, and does not say who else has the key.
type Conflict struct {
	Object string
	Err    error
}

// Conflicts returns the gains after which a key would have several rows.
//
// If held is nil, it looks only at the rows that exist now. Otherwise the keys must be reserved, and the answer is final. held then reports whether an
// object changes only by these shifts.
func (s *Service) Conflicts(
	ctx context.Context, of globalindex.Shifts, held func(object string) bool,
) ([]Conflict, error) {
	return s.conflicts(ctx, of, census{held: held})
}

func (s *Service) conflicts(ctx context.Context, of globalindex.Shifts, c census) (found []Conflict, err error) {
	byKey := make(map[string][]*globalindex.Shift)
	var keys [][]byte
	for i := range of.All {
		shift := &of.All[i]
		if byKey[string(shift.Place.Key)] = append(byKey[string(shift.Place.Key)], shift); shift.Rows > 0 {
			keys = append(keys, shift.Place.Key)
		}
	}
	slices.SortFunc(keys, bytes.Compare)
	c.Service, c.ignores = s, func(p *globalindex.Place) bool {
		return slices.ContainsFunc(byKey[string(p.Key)], func(s *globalindex.Shift) bool {
			return s.Replaces && s.Place.Object == p.Object
		})
	}
	err = c.each(ctx, &of, slices.CompactFunc(keys, bytes.Equal), func(key []byte, present []globalindex.Place) {
		rows := len(present)
		for _, shift := range byKey[string(key)] {
			rows += shift.Rows
		}
		for _, shift := range byKey[string(key)] {
			if rows > 1 && shift.Rows > 0 {
				found = append(found, Conflict{shift.Place.Object, duplicate(c.index.Name, c.index.KeyShape, key)})
			}
		}
	})
	if err != nil {
		return nil, err
	}
	return found, nil
}

// A census finds the rows that have some keys now.
type census struct {
	*Service
	held     func(object string) bool // see Conflicts
	ignores  func(entry *globalindex.Place) bool
	restored *catalog.Group // the groups that come back with it do not count; may be nil

	index *globalindex.Index
	rows  map[string][]globalindex.Place // by key
}

// each calls visit with the rows of each key. The keys must be distinct.
func (c *census) each(
	ctx context.Context, of *globalindex.Shifts, keys [][]byte, visit func(key []byte, rows []globalindex.Place),
) error {
	for some := range slices.Chunk(keys, reservedKeys) {
		err := c.withRecord(ctx, of, func(ctx context.Context, x *globalindex.Index) error {
			c.index, c.rows = x, make(map[string][]globalindex.Place)
			return c.take(ctx, some)
		})
		if err != nil {
			return err
		}
		for _, key := range some {
			visit(key, c.rows[string(key)])
		}
	}
	return nil
}

func (c *census) add(entry globalindex.Place, row []byte) {
	entry.Row = row
	c.rows[string(entry.Key)] = append(c.rows[string(entry.Key)], entry)
}

func duplicate(index, keyShape string, key []byte) error {
	return fmt.Errorf("several rows would have the key %s of the unique global index %q: %w", tables.ShowKey(keyShape, key), index, group.ErrDuplicate)
}

// take counts the rows of keys. A transaction may move a key away before its owner is asked, and a reservation does not
// stop that. So a key that seems to have no row is counted again if it has got a new entry.
func (c *census) take(ctx context.Context, keys [][]byte) error {
	type version struct {
		key, object string
		stamp       globalindex.Stamp
	}
	counted := make(map[version]bool)
	for len(keys) > 0 {
		entries, err := c.entriesOf(ctx, keys)
		entries = slices.DeleteFunc(entries, func(e globalindex.Entry) bool {
			return counted[version{string(e.Place.Key), e.Place.Object, e.Stamp}]
		})
		if err == nil {
			err = c.countSettled(ctx, entries)
		}
		if err != nil || c.held == nil {
			return err
		}
		keys = nil
		for _, e := range entries {
			counted[version{string(e.Place.Key), e.Place.Object, e.Stamp}] = true
			if len(c.rows[string(e.Place.Key)]) == 0 && !c.held(e.Place.Object) {
				keys = append(keys, e.Place.Key)
			}
		}
		keys = slices.CompactFunc(keys, bytes.Equal)
	}
	return nil
}

// countSettled is count until no entry may still get a row.
func (c *census) countSettled(ctx context.Context, entries []globalindex.Entry) (err error) {
	for round, until := 0, c.Exec.Monotonic()+int64(settleTime); err == nil; round++ {
		if entries, err = c.count(ctx, entries); err != nil || len(entries) == 0 || c.held == nil {
			break
		}
		if c.Exec.Monotonic() > until {
			return errPending
		}
		c.nudge(ctx, c.index, entries)
		err = c.Router.Backoff(ctx, round, nil)
	}
	return err
}

// entriesOf reads the layout that knows most. An index that has never been ready promises nothing, so it may lack entries.
func (c *census) entriesOf(ctx context.Context, keys [][]byte) ([]globalindex.Entry, error) {
	t := target{c.index, c.index.At(globalindex.Filled, globalindex.Ready)}
	if t.layout == nil && t.Enforced {
		return nil, notReady("it is being built again")
	} else if t.layout == nil {
		if t.layout = t.At(globalindex.Building); t.layout == nil {
			return nil, nil
		}
	}
	all := parcels(t, keys, func(key *[]byte) *globalindex.Place { return &globalindex.Place{Key: *key} })
	found := make([][]globalindex.Entry, len(all))
	err := c.Exec.Each(len(all), parallelCalls, func(i int) error {
		some, err := c.scan(ctx, t, all[i].shard, shard.Range{Keys: all[i].items})
		found[i] = some.Entries
		return err
	})
	return slices.DeleteFunc(slices.Concat(found...), func(e globalindex.Entry) bool { return c.ignores(&e.Place) }), err
}

// count adds the rows of entries, and returns those entries that may still get one.
func (c *census) count(ctx context.Context, entries []globalindex.Entry) (unsettled []globalindex.Entry, err error) {
	if len(entries) == 0 {
		return nil, nil
	}
	now, err := c.Router.Records(ctx, groupsIn(entries))
	if err != nil {
		return nil, err
	}
	var open []globalindex.Entry
	restores := now.Restores()
	for _, e := range entries {
		switch g, exists := now.Group(e.Place.Object); {
		case c.comesBackToo(now, e.Reserved):
		case !exists || g.Unused(): // a question would wait for a group that gets the name just now
			if !isGone(now, e.Reserved) {
				unsettled = append(unsettled, e)
			}
		case !isClosed(restores, g):
			open = append(open, e)
		case e.Reserved == g.ID:
			c.add(e.Place, nil)
		}
	}
	findings, err := c.probeAll(ctx, c.index, open, false)
	if err != nil {
		return nil, err
	}
	for i, f := range findings {
		for _, row := range f.rows {
			c.add(open[i].Place, row.Key)
		}
		if len(f.rows) == 0 && f.proof == nil && (c.held == nil || !c.held(open[i].Place.Object)) {
			unsettled = append(unsettled, open[i])
		}
	}
	return unsettled, nil
}

// isClosed reports whether a group answers nothing until its restore is complete. It has exactly the keys that it has reserved.
func isClosed(restores catalog.Restores, g *catalog.Group) bool { return g.Loaded && restores.Close(g) }

// comesBackToo reports whether a group belongs to the same running restore as the one whose keys are checked.
func (c *census) comesBackToo(now catalog.Records, id ident.GroupID) bool {
	other, exists := now.GroupByID(id)
	return exists && c.restored != nil && slices.ContainsFunc(now.Restores(), func(r catalog.Restore) bool {
		return !r.Complete && !r.Whole() && r.Covers(c.restored) && r.Covers(other)
	})
}
