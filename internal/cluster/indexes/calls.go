package indexes

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes/shard"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// parallelCalls is how many shards or objects one piece of work calls at a time.
const parallelCalls = 16

// routed is a router as a group.Caller. Its calls pass no admission control, since they belong to calls that were admitted.
type routed struct{ *router.Router }

func (r routed) Command(ctx context.Context, name string, command []byte, opts ...group.CallOption) ([]byte, error) {
	return r.Router.Command(ctx, r.Exec.Now(), name, command, opts...)
}

func (r routed) Commands(ctx context.Context, name string, commands [][]byte, opts ...group.CallOption) []group.Result[[]byte] {
	return r.Router.Commands(ctx, r.Exec.Now(), name, commands, opts...)
}

func (r routed) Query(ctx context.Context, name string, query []byte, opts ...group.CallOption) ([]byte, error) {
	return r.Router.Query(ctx, r.Exec.Now(), name, query, opts...)
}

func (r routed) Watch(ctx context.Context, name string, query []byte, opts ...group.CallOption) iter.Seq2[[]byte, error] {
	return r.Router.Watch(ctx, name, query, opts...)
}

// A target is one layout of an index.
type target struct {
	*globalindex.Index
	layout *globalindex.Layout
}

// targets returns all layouts of an index.
func targets(x *globalindex.Index) (all []target) {
	for i := range x.Layouts {
		all = append(all, target{x, &x.Layouts[i]})
	}
	return all
}

func (t target) shardOf(p *globalindex.Place) int { return t.ShardOf(t.layout, p) }
func (t target) shardName(n int) string           { return t.ShardName(t.layout, n) }

// callShard calls an operation of a shard. The error is errMoved if the shard is gone and its layout is retired.
func callShard[A, R any](ctx context.Context, s *Service, t target, n int, o *group.Operation[shard.State, A, R], arg A) (R, error) {
	result, err := o.Call(ctx, routed{s.Router}, t.shardName(n), arg)
	return result, s.shardError(ctx, t, err)
}

// shardError explains the error of a call to a shard, which may be nil.
func (s *Service) shardError(ctx context.Context, t target, err error) error {
	if err == nil {
		return nil
	}
	if refusal, is := errors.AsType[*group.MachineError](err); is && group.IsTemporary(err) { // a reader that hurries the index must know that it can try again
		return notReady("one of its shards has no room: " + refusal.Error())
	}
	if !errors.Is(err, group.ErrNoGroup) && !errors.Is(err, shard.ErrReplaced) && !errors.Is(err, group.ErrWrongType) {
		return fmt.Errorf("a shard of the index: %w", err)
	}
	_, records, err := s.current(ctx)
	if err != nil {
		return err
	}
	if x := live(records, t.Type, t.Shape); x != nil {
		for _, l := range x.Layouts {
			if l.ID == t.layout.ID && l.Stage != globalindex.Retired {
				return notReady("one of its shards was lost, so it is about to be built again")
			}
		}
	}
	return errMoved
}

// write changes a shard, and returns the rivals of its claims.
func (s *Service) write(ctx context.Context, t target, n int, c shard.Changes) (rivals []globalindex.Entry, err error) {
	c.Below, c.Unique = t.layout.Below, t.Unique
	operation := shard.Write
	if len(c.Claim)+len(c.Join)+len(c.Add)+len(c.Twice) == 0 {
		operation = shard.Prune
	}
	found, err := callShard(ctx, s, t, n, operation, c)
	for _, r := range found {
		r.Entry.Place.Key = c.Claim[r.Claim].Place.Key
		rivals = append(rivals, r.Entry)
	}
	return rivals, err
}

func (s *Service) scan(ctx context.Context, t target, n int, r shard.Range) (shard.Entries, error) {
	r.Below = t.layout.Below
	return callShard(ctx, s, t, n, shard.Scan, r)
}

// A parcel is a part of some items that goes to one shard, and is small enough for one command.
type parcel[T any] struct {
	shard int
	items []T
	bytes int
}

const parcelItems, parcelBytes = 2000, 256 << 10

// parcels divides items by the shards of their places.
func parcels[T any](t target, items []T, placeOf func(*T) *globalindex.Place) (all []parcel[T]) {
	open := make(map[int]int) // the position of each shard's last parcel
	for i := range items {
		place := placeOf(&items[i])
		n := t.shardOf(place)
		at, has := open[n]
		if !has || len(all[at].items) == parcelItems || all[at].bytes > parcelBytes {
			at, all = len(all), append(all, parcel[T]{shard: n})
			open[n] = at
		}
		p := &all[at]
		p.items, p.bytes = append(p.items, items[i]), p.bytes+len(place.Key)+len(place.Object)+len(place.Row)+40
	}
	return all
}

func placeOfEntry(e *globalindex.Entry) *globalindex.Place { return &e.Place }

// writeAll sends entries to their shards. as says what each shard does with them.
func (s *Service) writeAll(ctx context.Context, t target, entries []globalindex.Entry, as func([]globalindex.Entry) shard.Changes) error {
	all := parcels(t, entries, placeOfEntry)
	return s.Exec.Each(len(all), parallelCalls, func(i int) error {
		_, err := s.write(ctx, t, all[i].shard, as(all[i].items))
		return err
	})
}

func adding(entries []globalindex.Entry) shard.Changes   { return shard.Changes{Add: entries} }
func removing(entries []globalindex.Entry) shard.Changes { return shard.Changes{Remove: entries} }

// errAbsent says that no object of the type has a name, or that nobody has used it yet.
var errAbsent = errors.New("there is no such object")

// inquire asks an object with a linearizable query. The error may be errAbsent.
func (s *Service) inquire(ctx context.Context, typeName, object string, q globalindex.Inquiry) ([]byte, error) {
	answer, err := s.Router.Query(ctx, s.Exec.Now(), object, q.Query(), func(o calloption.Options) calloption.Options { o.Type = typeName; return o })
	if errors.Is(err, group.ErrNoGroup) || errors.Is(err, group.ErrWrongType) || errors.Is(err, group.ErrUnknownOperation) { // an unused group has no inquiries
		return nil, errAbsent
	}
	return answer, err
}

// request asks an object with an entry of its log. g is 0 if any group of the name will do.
func (s *Service) request(ctx context.Context, object string, g ident.GroupID, q globalindex.Inquiry) ([]byte, error) {
	ask := protocol.AskIndex{IsProbe: q.Probe != nil, Inquiry: globalindex.InquiryFormat.Append(nil, q)}
	a, err := s.Router.Request(ctx, object, g, ask.Request())
	return a.Body, err
}

// A finding is what an object has said about one of its entries.
type finding struct {
	rows   []globalindex.Row
	proof  *globalindex.Entry // that removes the entry. It is nil if there is a row, or if the entry's claim may still be committed
	early  *globalindex.Entry // a proof that counts only if the group that has reserved the key is gone
	holder protocol.ID        // see globalindex.Probed

	changer protocol.ID // see globalindex.Finding.Changer
	open    bool        // the object's next entry may take or free the key
}

// probe asks an object about some of its entries, and returns a finding for the first ones. It has at least one, and all unless they have rows.
func (s *Service) probe(ctx context.Context, x *globalindex.Index, entries []globalindex.Entry, withRows bool) ([]finding, error) {
	return s.probeWith(ctx, x, entries, probeOf(x, entries, withRows))
}

func (s *Service) probeWith(
	ctx context.Context, x *globalindex.Index, entries []globalindex.Entry, q globalindex.Inquiry,
) ([]finding, error) {
	object := entries[0].Place.Object
	for round := 0; ; round++ {
		answer, err := s.inquire(ctx, x.Type, object, q)
		if errors.Is(err, errAbsent) {
			return s.findAbsent(ctx, entries)
		}
		found, err := readFindings(entries, answer, err)
		if err == nil {
			return found, s.endReservations(ctx, found)
		} else if err != errBehind {
			return nil, err
		}
		if round == behindRounds {
			return nil, notReady("an object is being indexed or rewound")
		}
		if _, err := s.send(ctx, name{x.Type, x.Name}, object, asEffect); err != nil || s.Router.Backoff(ctx, round, nil) != nil {
			return nil, notReady("an object cannot index its rows")
		}
	}
}

// behindRounds is how often a probe helps an object to index its rows before it gives up.
const behindRounds = 5

var errBehind = errors.New("the object cannot answer yet")

func probeOf(x *globalindex.Index, entries []globalindex.Entry, withRows bool) globalindex.Inquiry {
	p := &globalindex.Probe{Shape: x.Shape, Places: make([]globalindex.Place, len(entries)), Rows: withRows}
	for i := range entries {
		p.Places[i] = globalindex.Place{Key: entries[i].Place.Key, Row: entries[i].Place.Row}
	}
	return globalindex.Inquiry{Probe: p}
}

func readFindings(entries []globalindex.Entry, answer []byte, err error) ([]finding, error) {
	if err != nil {
		return nil, err
	}
	a, err := globalindex.ProbedFormat.Borrow(answer)
	switch {
	case err == nil && a.Behind:
		return nil, errBehind
	case err != nil || len(a.Found) == 0 || len(a.Found) > len(entries):
		return nil, protocol.ErrBadRequest
	}
	found := make([]finding, len(a.Found))
	for i, f := range a.Found {
		found[i] = finding{rows: f.Rows, holder: a.Holder}
		copy(found[i].changer[:], f.Changer)
		claims := len(f.Rows) == 0 && !f.Unsettled && a.Stamp.Group == entries[i].Stamp.Group &&
			a.Stamp.Before(entries[i].Stamp)
		found[i].open = claims || f.Leaving
		if len(f.Rows) > 0 || f.Unsettled || a.Stamp.Before(entries[i].Stamp) {
			continue
		}
		if proof := (&globalindex.Entry{Place: entries[i].Place, Stamp: a.Stamp}); proof.Disproves(&entries[i]) {
			found[i].proof = proof
		} else {
			proof.Reserved, found[i].early = entries[i].Reserved, proof
		}
	}
	return found, nil
}

// endReservations completes the proofs for keys that a restore or a recovery has reserved before it failed.
func (s *Service) endReservations(ctx context.Context, found []finding) error {
	if !slices.ContainsFunc(found, func(f finding) bool { return f.early != nil }) {
		return nil
	}
	var wanted catalog.Wanted
	for _, f := range found {
		if f.early != nil {
			wanted.IDs = append(wanted.IDs, f.early.Reserved)
		}
	}
	c, err := s.Router.Records(ctx, wanted)
	for i := 0; err == nil && i < len(found); i++ {
		if early := found[i].early; early != nil && isGone(c, early.Reserved) {
			found[i].proof = early
		}
	}
	return err
}

// groupsIn returns all groups that some entries mention.
func groupsIn(entries []globalindex.Entry) (w catalog.Wanted) {
	for _, e := range entries {
		w.Names, w.IDs = append(w.Names, e.Place.Object), append(w.IDs, e.Stamp.Group, e.Reserved)
	}
	return w
}

func isGone(c catalog.Records, id ident.GroupID) bool {
	g, exists := c.GroupByID(id)
	return !exists || g.Phase == catalog.Archived
}

// findAbsent is probe for an object that does not exist. A group that is still getting its first state has reserved its keys, and has no name yet.
func (s *Service) findAbsent(ctx context.Context, entries []globalindex.Entry) ([]finding, error) {
	c, err := s.Router.Records(ctx, groupsIn(entries))
	if err != nil {
		return nil, err
	}
	found := make([]finding, len(entries))
	for i := range entries {
		if isGone(c, entries[i].Stamp.Group) && isGone(c, entries[i].Reserved) {
			found[i].proof = &entries[i]
		}
	}
	return found, nil
}

// byObject returns the positions of entries, for each of their objects in the order of their first entries.
func byObject(entries []globalindex.Entry) (positions [][]int) {
	at := make(map[string]int)
	for i := range entries {
		n, known := at[entries[i].Place.Object]
		if !known {
			n, positions = len(positions), append(positions, nil)
			at[entries[i].Place.Object] = n
		}
		positions[n] = append(positions[n], i)
	}
	return positions
}

// probeAll returns a finding for each entry. With rows, it leaves out those of an object after its first large ones, so some may be nil.
func (s *Service) probeAll(ctx context.Context, x *globalindex.Index, entries []globalindex.Entry, withRows bool) ([]*finding, error) {
	all := make([]*finding, len(entries))
	if len(entries) == 1 {
		found, err := s.probe(ctx, x, entries, withRows)
		if err == nil {
			all[0] = &found[0]
		}
		return all, err
	}
	objects := byObject(entries)
	return all, s.Exec.Each(len(objects), parallelCalls, func(n int) error {
		own := make([]globalindex.Entry, len(objects[n]))
		for i, position := range objects[n] {
			own[i] = entries[position]
		}
		found, err := s.probe(ctx, x, own, withRows)
		for i := range found {
			all[objects[n][i]] = &found[i]
		}
		return err
	})
}
