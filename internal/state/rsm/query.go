package rsm

import (
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/indexing"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/timeline"
	"github.com/raftfleet/raftfleet/internal/state/rsm/upkeep"
)

// Query answers from the state. rules is the newest version that the reader of the answer knows.
func (s *State) Query(query []byte, rules int) ([]byte, error) {
	return s.QueryMetered(typedef.ReadQuery(query), rules, nil)
}

// QueryMetered is Query, and adds the rows that the query reads to used, unless that is nil.
func (s *State) QueryMetered(query typedef.Query, rules int, used *tables.Usage) ([]byte, error) {
	if query.Purpose == typedef.ForVisit {
		return upkeep.AnswerVisit(s.Object.Rows(), s.Index, query.Inquiry())
	}
	if query.Kind == typedef.InquiryQuery && s.Build.Definition() != nil {
		return indexing.Answer(new(s.parts()), query.Inquiry())
	}
	meta := s.Meta(max(s.Index, s.begun))
	meta.Rules = rules
	if query.Kind == typedef.PastQuery {
		return s.Past().Query(meta, query.At, query.Timeless(), used)
	}
	meta = s.present(meta)
	if s.Object != nil {
		return s.queryObject(meta, query.Encoded, used)
	}
	return s.machine.Ask(meta, query.Encoded)
}

// present completes the Meta for a query of the present.
func (s *State) present(meta group.Meta) group.Meta {
	typedef.SetView(&meta, typedef.View{Blank: s.isBlank(), Clock: s.Now})
	return meta
}

// IndexedRows computes the entries that the object should have in a global index, see indexing.Places.
func (s *State) IndexedRows(x globalindex.Shape, from []byte) (hits []globalindex.Hit, next []byte, err error) {
	return indexing.Places(new(s.parts()), x, from)
}

// Past returns what reads the object as it was at earlier times. It is valid until the state changes.
func (s *State) Past() timeline.Reader { return timeline.Reader{State: s.parts()} }

// View returns the machine that answers queries.
func (s *State) View() group.Machine {
	if s.Object == nil {
		return s.Machine()
	}
	return s.view().Machine
}

func (s *State) view() *program.Decoded {
	return s.Object.View(s.Type, func() group.Meta {
		return s.queryMeta(s.present(s.Meta(max(s.Index, s.begun))), timeline.Shown(s.Object.Rows()), nil)
	})
}

func (s *State) queryMeta(meta group.Meta, from rows.Reader, used *tables.Usage) group.Meta {
	return s.Object.QueryMeta(meta, s.Build.Schema(), from, used, s.Clock)
}

func (s *State) queryObject(meta group.Meta, query []byte, used *tables.Usage) (result []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			result, err = nil, program.NewPanic(query, p)
		}
	}()
	v := s.view()
	if err := v.QueriesErr(); err != nil {
		return nil, err
	}
	shown := timeline.Shown(s.Object.Rows())
	if result, err = v.Ask(s.queryMeta(meta, shown, used), query); timeline.Gap(shown) != nil {
		return nil, fmt.Errorf("the object is being rewound (%v): %w", timeline.Gap(shown), group.ErrIndexNotReady)
	}
	return result, err
}
