package tables

import (
	"testing"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

func TestAFinishedBatchNeedsAnEntryOnlyIfWorkIsLeft(t *testing.T) {
	items := new(rows.Memory)
	for number := range uint64(2) {
		items.Set("events", itemKey(number+1), []byte("item"))
	}
	for name, c := range map[string]struct {
		sent, keep            uint64
		unkeyed, pending, due bool
		oldRules, undeclared  bool
	}{
		"all items are taken":           {sent: 2},
		"an item is left":               {sent: 1, due: true},
		"an item can be trimmed":        {sent: 2, keep: 1, due: true},
		"the batch still has the item":  {sent: 2, keep: 1, pending: true},
		"a member is of release 7":      {sent: 2, oldRules: true, due: true},
		"this build lacks the consumer": {sent: 2, keep: 1, undeclared: true},
		"the batch is of release 4":     {sent: 2, unkeyed: true, due: true},
	} {
		stream := &Table{Name: "events", Consumers: []string{"mail"}, Keep: Retention{Items: c.keep}}
		if c.undeclared {
			stream.Consumers = nil
		}
		stored, err := msgpack.Marshal(&record{Consumers: []consumer{{Name: "mail", Sent: c.sent, Keyed: !c.unkeyed}}})
		if err != nil {
			t.Fatal(err)
		}
		items.Set(recordSpace, []byte("events"), stored)
		schema := &Schema{Tables: []*Table{stream}}
		if at := schema.Due(items, 1, func(_, _ string) bool { return c.pending }, !c.oldRules); (at != 0) != c.due {
			t.Errorf("%s: an entry is due at %d", name, at)
		}
	}
}
