package residency

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

func TestNoBacklogHoldsUpAnotherKindOfWork(t *testing.T) {
	const backlog, latest = 2 * agendaLooks, ident.GroupID(1 << 20)
	little, ample := Room{Timers: 1, Effects: 1}, Room{Timers: math.MaxInt64, Effects: math.MaxInt64}
	for _, c := range []struct {
		name          string
		earlier, last Work
		room          Room
	}{
		{"a transaction behind timers without room", NoWork, HasTransaction, little},
		{"an effect behind timers without slots", NoWork, HasEffects, ample},
		{"a timer behind effects without room", HasEffects, NoWork, little},
		{"a timer behind effects without slots", HasEffects, NoWork, ample},
	} {
		t.Run(c.name, func(t *testing.T) {
			var table Table
			table.Init(func() bool { return false }, func(Member, bool) {})
			for g := range ident.GroupID(backlog) {
				table.AddUnloaded(g+1, dueRecord(c.earlier, time.Minute))
			}
			table.AddUnloaded(latest, dueRecord(c.last, time.Hour))
			load := table.Due(1, int64(2*time.Hour), c.room, ownTurn)
			if !slices.Contains(load, latest) || len(load) > MaxUnderWay {
				t.Errorf("%d members are loaded; the last one too: %t", len(load), slices.Contains(load, latest))
			}
		})
	}
}

func TestARecordStaysDueWhenItsWorkChanges(t *testing.T) {
	var table Table
	table.Init(func() bool { return false }, func(Member, bool) {})
	table.AddUnloaded(1, dueRecord(NoWork, time.Hour))
	table.AddUnloaded(2, dueRecord(HasEffects, time.Hour))
	table.adopt(table.unloaded.row(1), &Draft{Numbers: dueRecord(HasEffects, time.Hour).Numbers})
	table.adopt(table.unloaded.row(2), &Draft{Numbers: dueRecord(NoWork, 3*time.Hour).Numbers})
	load := table.Due(1, int64(2*time.Hour), Room{Timers: 1 << 30, Effects: 1 << 30}, ownTurn)
	if !slices.Equal(load, []ident.GroupID{1}) {
		t.Errorf("groups %v are loaded, want only the first", load)
	}
}

func dueRecord(work Work, due time.Duration) *Unloaded {
	return &Unloaded{Numbers: Numbers{Work: work, Due: int64(due)}, Common: &Common{}}
}

func ownTurn(ident.GroupID, *Unloaded) int { return 0 }
