package trouble

import (
	"reflect"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
)

func TestAFullTableStillEndsTroubles(t *testing.T) {
	var table Table
	for g := range ident.GroupID(maxTroubles + 1) {
		table.Set(&durable.Spec{Group: g}, TimersWait, "ring")
	}
	table.Set(&durable.Spec{Group: 5}, StateMismatch, "Cents")
	table.Set(&durable.Spec{Group: 1}, TimersWait, "")
	table.Forget(2)
	if all := table.All(0); len(all) != maxTroubles+1-2 || all[0].Detail != "Cents" {
		t.Errorf("%d troubles, the first %+v", len(all), all[0])
	}
}

func TestUnreadableRowsAreForgottenAfterTheLastFailure(t *testing.T) {
	format, err := tables.NewForm("posts", reflect.TypeFor[int]())
	if err != nil {
		t.Fatal(err)
	}
	_, _, unreadable := format.Decode([]byte{200})
	var table Table
	table.NoteUnreadable(&durable.Spec{Group: 1}, unreadable, 1)
	table.NoteUnreadable(&durable.Spec{Group: 1}, unreadable, 5)
	table.NoteUnreadable(&durable.Spec{Group: 2}, tables.ErrMismatch, 5)
	if all := table.All(int64(UnreadableLasts) + 5); len(all) != 1 || all[0].Kind != RowsUnreadable {
		t.Errorf("the troubles are %+v", all)
	}
	if all := table.All(int64(UnreadableLasts) + 6); len(all) != 0 {
		t.Errorf("later, the troubles are %+v", all)
	}
}
