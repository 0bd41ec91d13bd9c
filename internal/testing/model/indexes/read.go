package indexes

import (
	"cmp"
	"context"
	"fmt"
	"slices"
)

// A lookup asks a unique index for a key.
type lookup struct {
	index index
	key   int
	hit   hit
	found bool
	after int // so many changes of its function
}

func (l lookup) String() string {
	if !l.found {
		return fmt.Sprintf("%v %d is free", l.index, l.key)
	}
	return fmt.Sprintf("%v %d is in %v", l.index, l.key, l.hit)
}

func (h hit) String() string {
	if h.object < 0 {
		return "an unknown object"
	}
	return objectNames[h.object] + " " + h.row.String()
}

func (h hit) isIn(w *world) bool { return h.object >= 0 && w[h.object].row(h.row.ID) == h.row }

// holdsIn is false if several rows have the key, since a lookup must fail then.
func (l lookup) holdsIn(w *world) bool {
	holders := w.holders(l.index, l.key)
	if !l.found {
		return len(holders) == 0
	}
	return slices.Equal(holders, []place{{l.hit.object, l.hit.row.ID}}) && l.hit.isIn(w)
}

func (c caller) anyLookup(p *program) lookup {
	return lookup{index: p.unique()[pick(c.Rand, 0, 0, 0, 0, 1, 2)], key: c.anyKey()}
}

func (r *runner) lookUp(ctx context.Context, n Node, p *program, l lookup) (err error) {
	began := r.now()
	if l.hit, l.found, err = p.readers[l.index].get(ctx, n.Node, l.key); err != nil {
		r.note("  lookup of %v %d since %s: %v", l.index, l.key, clock(began), err)
	} else {
		r.note("  lookup since %s: %v", clock(began), l)
		r.expect(began, "a lookup is wrong", l.String(), l.holdsIn)
		if !r.forced {
			r.expect(began, "an index with duplicates is ready", l.index.String(), func(w *world) bool { return len(w.duplicates(l.index, new(world))) == 0 })
		}
	}
	r.tally(began, "lookup", err)
	return err
}

// A page is all that a listing has returned.
type page struct {
	listing
	index    index
	complete []string // the objects of which it must have all rows
	hits     []hit
	from, to int64
}

func (c caller) anyPage(p *program) *page {
	g := &page{index: p.indexes()[len(p.indexes())-1], listing: listing{From: c.keyOrNone(30), Limit: pick(c.Rand, 1, 3, 100), Reverse: c.chance(50)}}
	if p.Code != 0 && (g.index.name != ranks || c.chance(25)) {
		g.index, g.complete = p.unique()[0], objectNames[:]
		return g
	}
	for _, name := range objectNames {
		if c.chance(30) {
			g.Including = append(g.Including, name)
		}
	}
	g.complete = g.Including
	return g
}

// list reads a page. With catchUp, it first waits for the index.
func (r *runner) list(ctx context.Context, n Node, p *program, g *page, catchUp bool) (err error) {
	if g.from = r.now(); catchUp {
		err, g.complete = p.readers[g.index].CatchUp(ctx, n.Node), objectNames[:]
	}
	if err == nil {
		g.hits, err = p.readers[g.index].list(ctx, n.Node, g.listing)
	}
	g.to = r.now()
	r.note("  page of %v %+v since %s, complete for %v: %v, %v", g.index, g.listing, clock(g.from), g.complete, g.hits, err)
	if r.tally(g.from, "page", err); err == nil {
		r.pages = append(r.pages, g)
	}
	for i, h := range g.hits {
		r.expect(g.from, "a page has a row that does not exist", h.String(), h.isIn)
		switch {
		case !g.selects(h.row):
			r.Fail("a page has a row outside its range", "%v", h)
		case i > 0 && g.compare(g.hits[i-1], h) >= 0:
			r.Fail("a page is not in order", "%v", g.hits)
		}
	}
	return err
}

func (g *page) selects(w row) bool {
	return slices.ContainsFunc(g.index.keysOf(w), func(key int) bool { return key >= g.From })
}

func (g *page) compare(a, b hit) int {
	if g.Reverse {
		a, b = b, a
	}
	return cmp.Or(slices.Compare(g.index.keysOf(a.row), g.index.keysOf(b.row)), cmp.Compare(a.object, b.object), cmp.Compare(a.row.ID, b.row.ID))
}

// survey reads all objects, which settles what has happened to them so far.
func (r *runner) survey() {
	for object, name := range objectNames {
		r.insist("a query of "+name, func(ctx context.Context, n Node) error {
			began := r.now()
			all, err := r.programs[0].look.Call(ctx, n, name)
			if err != nil {
				return err
			}
			v, rows := r.versions[all.State.Version], [slots]row{all.State.Slug}
			for _, w := range all.Rows {
				rows[w.ID] = w
			}
			if v == nil && rows != [slots]row{} || v != nil && rows != v.rows {
				r.Fail("an object has other rows than its commands have put", "%s has %v in %v", name, rows, v)
			}
			if v.confirm(r.now()); v != r.present[object] {
				r.note("  %s has %v", name, v)
			}
			if r.Expires && r.used[object] != 0 && r.now()-r.used[object] > int64(removeAfter) {
				r.GiveUp("an object may have expired during a step")
			}
			r.present[object], r.used[object] = v, began
			r.expect(began, "an object has lost a change", fmt.Sprint(name, " has ", v), func(w *world) bool { return w[object] == v })
			return nil
		})
	}
}
