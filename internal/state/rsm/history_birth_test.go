package rsm

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// reloaded returns a new album that was unloaded before its first entry. With loaded, it began with a state.
func reloaded(t *testing.T, loaded bool) *album {
	a := newAlbum(t, feature.Newest)
	a.Created, a.Loaded = a.now, loaded
	if err := a.Restore(bytes.NewReader(imageOf(t, &a.State)), a.Index); err != nil {
		t.Fatal(err)
	}
	return a
}

func (a *album) expectAbsent(at int64) {
	a.t.Helper()
	a.request(protocol.HistoryRequest(protocol.HistorySettle, history.Rewind{To: at}), 0)
	if _, _, err := a.Past().AsOf(a.Object.Rows(), at); !errors.Is(err, history.ErrAbsent) {
		a.t.Errorf("as of %d: %v", at, err)
	}
}

func TestHazard345_AnObjectThatWasUnloadedBeforeItsFirstCommandIsStillNew(t *testing.T) {
	a := reloaded(t, false)
	first := a.add(1)
	a.expectAbsent(a.Created - 10)
	a.expectAbsent(first - 1)
	a.expectPhotos(first, 1)
}

func TestHazard345_AnObjectWithAFirstStateIsAbsentBeforeItWasAdded(t *testing.T) {
	a := reloaded(t, true)
	first := a.add(1)
	a.expectAbsent(a.Created - 10)
	a.expectPhotos(first-1, 0)
	if a.rewindTo(a.Created - 10); !a.Object.Blank() || a.Object.Rows().Size("photos").Rows != 0 {
		t.Errorf("the rewind has left %q", a.Object.Data())
	}
}

func TestAnObjectThatBeganWithRowsOrTimersHasNoEarlierPast(t *testing.T) {
	for name, first := range map[string]mistake{"rows": {Put: 1}, "timers": {Schedule: 1}} {
		a := newAlbumOf(t, archives, feature.Newest)
		a.leader.History = new(history.Policy)
		call(a, commit, first)
		a.Created, a.leader.History = a.Time, nil
		call(a, commit, mistake{Delete: 1, Cancel: 1})
		if _, _, err := a.Past().AsOf(a.Object.Rows(), a.Created-10); !errors.Is(err, group.ErrNoHistory) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestHazard345_ALateDiscardSparesAnObjectThatARewindHasEmptied(t *testing.T) {
	for _, used := range []bool{false, true} {
		a := newAlbum(t, feature.Newest)
		before := a.now
		if used {
			a.add(1)
		}
		a.rewindTo(before)
		a.run(protocol.Item{Body: []byte(typedef.Discard)})
		if ended := a.Sealed != 0 || a.Ledger.Dormant(); ended == used {
			t.Errorf("used: %t, ended: %t", used, ended)
		}
	}
}

func TestABuildAloneDoesNotShortenTheHistoryInAFleet(t *testing.T) {
	a := newAlbum(t, feature.Newest)
	a.leader.History = &history.Policy{Keep: 24 * time.Hour}
	a.add(1)
	a.leader.History = nil // the node has just started, and has no catalog yet
	if a.add(1); a.Object.History().Policy.Keep != 24*time.Hour {
		t.Errorf("the policy is %+v", a.Object.History().Policy)
	}
}
