package consumers

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/upkeep"
)

func TestAVisitLeavesBehindOnlyWhatItCanRecord(t *testing.T) {
	name := strings.Repeat("n", catalog.MaxName)
	visit := &catalog.Visit{Consumer: appversion.Consumer{Type: name, Stream: name, Name: name}}
	batch, failures := make([]ident.GroupID, stepObjects), make([]error, stepObjects)
	for i := range batch {
		batch[i] = ident.GroupID(math.MaxInt64/2 + i)
		if i%2 == 0 {
			failures[i] = errors.New(strings.Repeat("<\u0085", 1000))
		}
	}
	note(visit, batch, failures, time.Unix(1, 0))
	if len(visit.Missed) != maxMissed || visit.Done != maxMissed || visit.Cursor != batch[2*maxMissed-1] {
		t.Errorf("%d objects are missed and %d done, up to %s", len(visit.Missed), visit.Done, visit.Cursor)
	}
	if s := visit.Setting(); len(s) > catalog.MaxSetting || strings.Contains(s, "\u0085") {
		t.Errorf("the catalog would refuse these %d bytes: %q", len(s), s)
	}

	missed := visit.Missed
	visit.Missed = nil
	note(visit, missed, make([]error, maxMissed), time.Unix(2, 0))
	fails := visit.Failure != "" || visit.FailingSince != 0
	if fails || visit.Done != 2*maxMissed || visit.Cursor != batch[2*maxMissed-1] {
		t.Errorf("after a successful retry, the visit is %+v", visit)
	}
}

// appliedUpTo is a member whose object does not lack the consumer, because it has no stream.
type appliedUpTo uint64

func (m appliedUpTo) HasApplied(_ ident.GroupID, index uint64) bool { return index <= uint64(m) }

func (m appliedUpTo) QueryAt(_ context.Context, _ ident.GroupID, _ uint64, q typedef.Query) ([]byte, error) {
	return upkeep.AnswerVisit(rows.None, uint64(m), q.Inquiry())
}

func TestOnlyANewerStateConfirmsAVisit(t *testing.T) {
	query := upkeep.VisitQuery("events", "mail")
	for lackedAt, want := range map[uint64]bool{0: false, 4: true, 5: false, 6: false} {
		if got := begunHere(t.Context(), appliedUpTo(5), 1, query, lackedAt); got != want {
			t.Errorf("the leader lacked the consumer at index %d, and index 5 confirms the visit: %t", lackedAt, got)
		}
	}
}
