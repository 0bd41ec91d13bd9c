package consumers

import (
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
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
