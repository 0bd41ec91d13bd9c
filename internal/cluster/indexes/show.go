package indexes

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// usualRows is how many rows an operator gets who gives no limit.
const usualRows = 20

// A Search is what an operator looks for in an index.
type Search struct {
	Type, Index string
	Key         string // JSON, or the text of a JSON string
	Prefix      string // of the objects that the caller may see
	Limit       int
}

func (q *Search) limit() int { return min(cmp.Or(max(q.Limit, 0), usualRows), globalindex.MaxPageRows) }

// definitionOf returns nil if this build lacks the type.
func (s *Service) definitionOf(typeName string) typedef.Definition {
	if t := s.Types[typeName]; t != nil {
		return typedef.Of(t)
	}
	return nil
}

// Find returns the first rows with a key. Unlike a program's lookup, it also works if the key has duplicates.
func (s *Service) Find(ctx context.Context, q Search) (v view.IndexRows, err error) {
	ctx, cancel := s.Router.WithTimeout(ctx)
	defer cancel()
	err = s.withFilled(ctx, q.Type, q.Index, func(t target) error {
		d := globalindex.Find(globalindex.Of(s.definitionOf(q.Type)), t.Shape)
		if d == nil {
			return refusal("the build of the asked node lacks it, or computes other keys: ask another node")
		}
		key, err := parseKey(d, q.Key)
		if err != nil {
			return err
		}
		hits, more, err := s.firstWith(ctx, t, key, &q)
		v = view.IndexRows{More: more}
		for _, h := range hits {
			if keys, err := d.KeysOf(h.Value); !t.Unique && err == nil && !keys.Has(key) { // the object's leader has another build
				continue
			}
			row := s.showPlace(t.Index, &h.Place)
			row.Value, row.Note = s.ShowValue(s.Types[q.Type], t.Table, h.Value)
			v.Rows = append(v.Rows, row)
		}
		return err
	})
	return v, err
}

func parseKey(d *globalindex.Declared, text string) ([]byte, error) {
	key, err := d.KeyFromJSON([]byte(text))
	if err == nil && strings.TrimSpace(text) != "null" { // that would be the zero key
		return key, nil
	}
	quoted, _ := json.Marshal(text) // a string cannot fail
	key, notText := d.KeyFromJSON(quoted)
	if notText != nil && json.Valid([]byte(text)) {
		return nil, cmp.Or(err, notText)
	}
	return key, notText
}

func (s *Service) firstWith(ctx context.Context, t target, key []byte, q *Search) (hits []globalindex.Hit, more bool, err error) {
	if t.Unique {
		hits, _, err = s.rowsWith(ctx, t, key, func(object string) bool { return strings.HasPrefix(object, q.Prefix) }, true)
		return hits[:min(len(hits), q.limit())], len(hits) > q.limit(), err
	}
	read := &globalindex.Read{Verb: globalindex.Page, Type: t.Type, Shape: t.Shape, Prefix: q.Prefix, Span: globalindex.SpanOf(rows.Range{}.Prefix(key), q.limit())}
	for {
		page, err := s.page(ctx, read)
		if read.Span.After = page.Next; err != nil || len(page.Hits) > 0 || page.Next == nil {
			return page.Hits, page.Next != nil, err
		}
	}
}

// Duplicates returns the rows of the first keys that several rows have. The limit counts keys.
func (s *Service) Duplicates(ctx context.Context, q Search) (v view.IndexRows, err error) {
	ctx, cancel := s.Router.WithTimeout(ctx)
	defer cancel()
	err = s.withFilled(ctx, q.Type, q.Index, func(t target) error {
		if !t.Unique {
			return fmt.Errorf("%w: it is not unique", group.ErrInvalidArgument)
		}
		found, _, err := s.duplicates(ctx, t, q.limit()+1)
		v = view.IndexRows{More: len(found) > q.limit()}
		for _, d := range found[:min(len(found), q.limit())] {
			for i := range d.Rows {
				v.Rows = append(v.Rows, s.showPlace(t.Index, &d.Rows[i]))
			}
		}
		return err
	})
	return v, err
}

func (s *Service) showPlace(x *globalindex.Index, p *globalindex.Place) view.IndexRow {
	v := view.IndexRow{Key: tables.ShowKey(x.KeyShape, p.Key), Object: p.Object}
	if d := s.definitionOf(x.Type); d != nil && d.Tables() != nil && d.Tables().Table(x.Table) != nil {
		v.RowKey = tables.ShowKey(d.Tables().Table(x.Table).KeyShape, p.Row)
	} else if len(p.Row) > 0 {
		v.RowKey = fmt.Sprintf("0x%x", p.Row)
	}
	return v
}
