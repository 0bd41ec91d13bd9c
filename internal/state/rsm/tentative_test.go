package rsm

import (
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/keys"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A replica of release 5 stores every answer, so the others must do the same until the group's version has risen.
func TestATentativeCommandLeavesItsKeyFreeOnlyAfterTheUpgrade(t *testing.T) {
	d := group.Define("t", func() *int { return new(int) })
	group.CommandWithMeta(d, "c", func(m group.Meta, _ *int, _ group.None) (int, error) {
		typedef.MarkInVain(&m)
		return 0, nil
	})
	for _, c := range []struct {
		rules           uint8
		tentative, kept bool
	}{{feature.Release5, true, true}, {feature.Newest, false, true}, {feature.Newest, true, false}} {
		var s State
		s.Init(program.Identity{Group: 2, Name: "g", Type: d, KnownRules: feature.Newest}, group.Config{}, 1, 1)
		s.Rules = c.rules
		s.Begin()
		r, err := protocol.CommandRequest([]byte("\x01c\x80"), &calloption.Options{Key: "k", Tentative: c.tentative})
		if err != nil {
			t.Fatal(err)
		}
		item := protocol.Item{Kind: protocol.ItemRequest, Body: protocol.TermsOf(s.Build.Definition(), 0, 0).Item(r.Encode())}
		if err := s.Apply(s.Index+1, logentry.AppendItem(logentry.AppendHeader(nil, 2), &item), nil); err != nil {
			t.Fatal(err)
		}
		if kept := keys.HasKey(&s.Ledger, &r, s.Time); kept != c.kept {
			t.Errorf("%+v: the key is kept: %t", c, kept)
		}
	}
}
