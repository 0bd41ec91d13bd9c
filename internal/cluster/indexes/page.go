package indexes

import (
	"context"

	"github.com/raftfleet/raftfleet/internal/cluster/indexes/shard"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// maxDead is how many entries without rows a page passes over before it ends early.
const maxDead = 5000

// page merges the entries of all shards, and asks their objects for the rows.
func (s *Service) page(ctx context.Context, r *globalindex.Read) (result globalindex.Result, err error) {
	ctx, cancel := s.Router.WithTimeout(ctx)
	defer cancel()
	err = s.withLayout(ctx, r.Type, r.Shape, func(t target) error {
		if !t.Unique {
			if err := s.sendAll(ctx, name{r.Type, r.Shape.Name}, r.Including, asReader); err != nil {
				return err
			}
		}
		p := pager{merger: s.merge(t, *r.Span, r.Prefix), limit: min(r.Span.Limit, globalindex.MaxPageRows)}
		err := p.fill(ctx)
		result = p.Result
		return err
	})
	return result, err
}

// A pager makes one page.
type pager struct {
	*merger
	globalindex.Result
	limit, bytes, dead int
}

func (p *pager) fill(ctx context.Context) error {
	for wanted := min(p.limit, 64); ; {
		entries, err := p.take(ctx, wanted)
		if err != nil {
			return err
		}
		findings, err := p.probeAll(ctx, p.Index, entries, true)
		if err != nil {
			return err
		}
		for i, f := range findings {
			if f == nil || !p.add(&entries[i], f) { // the first entry of an object always has a finding
				return nil
			}
		}
		if p.exhausted() {
			p.Next = nil
			return nil
		}
		if len(p.Hits) >= p.limit || p.dead >= maxDead {
			return nil
		}
		// Few rows are read in vain if they are large, and few rounds are needed if they are small or gone.
		wanted = min(p.limit-len(p.Hits)+p.dead, 500, 1+(tables.PageBytes-p.bytes)/(1+p.bytes/max(len(p.Hits), 1)))
	}
}

// add returns false if the page has no room for an entry.
func (p *pager) add(e *globalindex.Entry, f *finding) bool {
	size := 0
	for _, row := range f.rows {
		size += len(row.Value)
	}
	if len(f.rows) > 0 && len(p.Hits) > 0 && (len(p.Hits) >= p.limit || p.bytes+size > tables.PageBytes) {
		return false
	}
	for _, row := range f.rows {
		p.Hits = append(p.Hits, globalindex.Hit{Place: e.Place, Value: row.Value})
	}
	if len(f.rows) == 0 {
		p.dead++
	}
	if f.proof != nil {
		p.removeLater(p.Index, *f.proof)
	}
	p.bytes, p.Next = min(p.bytes+size, tables.PageBytes), &e.Place
	return true
}

// A merger reads the entries of all shards of a layout in one order.
type merger struct {
	*Service
	target
	span   globalindex.Span
	prefix string
	shards []shard.Entries // what each has sent, and was not taken yet
	began  bool
}

func (s *Service) merge(t target, span globalindex.Span, prefix string) *merger {
	return &merger{Service: s, target: t, span: span, prefix: prefix, shards: make([]shard.Entries, t.layout.Shards)}
}

// take returns the next n entries, or fewer at the end.
func (m *merger) take(ctx context.Context, n int) (entries []globalindex.Entry, err error) {
	for len(entries) < n {
		if err := m.refill(ctx, n-len(entries)); err != nil {
			return nil, err
		}
		var first *shard.Entries
		for i := range m.shards {
			if s := &m.shards[i]; len(s.Entries) > 0 && (first == nil || m.span.Compare(&s.Entries[0].Place, &first.Entries[0].Place) < 0) {
				first = s
			}
		}
		if first == nil {
			break
		}
		entries, first.Entries = append(entries, first.Entries[0]), first.Entries[1:]
	}
	return entries, nil
}

// refill makes sure that each shard has an entry or is exhausted.
func (m *merger) refill(ctx context.Context, wanted int) error {
	for {
		var empty []int
		for n, s := range m.shards {
			if !m.began || len(s.Entries) == 0 && s.Next != nil {
				empty = append(empty, n)
			}
		}
		if len(empty) == 0 {
			return nil
		}
		err := m.Exec.Each(len(empty), parallelCalls, func(i int) (err error) {
			n, span := empty[i], m.span
			if span.Limit = wanted; m.began {
				span.After = m.shards[n].Next
			} else { // most shards have only their share
				span.Limit = min(wanted, 8+2*wanted/len(m.shards))
			}
			m.shards[n], err = m.scan(ctx, m.target, n, shard.Range{Span: &span, Prefix: m.prefix})
			return err
		})
		if m.began = true; err != nil {
			return err
		}
	}
}

func (m *merger) exhausted() bool {
	for _, s := range m.shards {
		if len(s.Entries) > 0 || s.Next != nil {
			return false
		}
	}
	return true
}
