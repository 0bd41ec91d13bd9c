package rsm

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/rsm/object"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

type (
	// A mistake describes one command. Its data depends only on Seed.
	mistake struct {
		Seed                 byte
		From, Put, Delete    int // rows
		Schedule, Cancel     int // timers, also counted from From
		RowBytes, StateBytes int
		End                  bool
	}
	film struct {
		N    int
		Data []byte
	}
)

func noise(seed byte, n, size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed, byte(n), byte(n >> 8), byte(n >> 16)}).Read(data) // it never fails
	return data
}

var (
	archives = group.DefineObject("archive", func() *[]byte { return new([]byte) }).KeepHistory(time.Hour).MaxStateBytes(8 << 20)
	films    = group.Table(archives, "films", func(f film) int { return f.N })
	_        = group.Index(films, "size", func(f film) int { return len(f.Data) })
	remind   = group.Command(archives, "remind", func(*[]byte, []byte) (group.None, error) { return group.None{}, nil })
	commit   = group.CommandWithMeta(archives, "commit", func(m group.Meta, state *[]byte, c mistake) (_ group.None, err error) {
		for n := c.From; n < c.From+c.Put; n++ {
			err = errors.Join(err, films.In(m).Put(film{n, noise(c.Seed, n, c.RowBytes)}))
		}
		for n := c.From; n < c.From+c.Delete; n++ {
			_, failure := films.In(m).Delete(n)
			err = errors.Join(err, failure)
		}
		for n := c.From; n < c.From+c.Schedule; n++ {
			err = errors.Join(err, remind.Schedule(m, fmt.Sprint(n), m.Time.Add(1000*time.Hour), noise(c.Seed, n, c.RowBytes)))
		}
		for n := c.From; n < c.From+c.Cancel; n++ {
			remind.Cancel(m, fmt.Sprint(n))
		}
		if c.StateBytes > 0 {
			*state = noise(c.Seed, 0, c.StateBytes)
		}
		if c.End {
			group.End(m)
		}
		return group.None{}, err
	})
)

// newArchive returns a leader with a follower, which must reach the same checksum with each entry.
func newArchive(t *testing.T, rules uint8) *album {
	a := newAlbumOf(t, archives, rules)
	a.follower = newAlbumOf(t, archives, rules)
	return a
}

// contents has all that a rewind puts back.
type contents struct {
	films, index rows.Size
	state        string
	timers       rows.Size
}

func (a *album) contents() contents {
	c := contents{films: a.Object.Rows().Size("films"), index: a.Object.Rows().Size("films\x00size"), state: string(a.Object.Data())}
	for t := range a.Timers.All() {
		c.timers = c.timers.With(t.Key, nil, t.Command)
	}
	return c
}

// rewindTo takes the object through a whole rewind, and wakes it if it has ended.
func (a *album) rewindTo(to int64) {
	a.t.Helper()
	r := history.Rewind{Number: a.now, To: to}
	for _, verb := range []protocol.HistoryVerb{protocol.RewindFreeze, protocol.RewindApply, protocol.RewindRelease} {
		for answer := (protocol.Answer{Status: protocol.StatusPending}); answer.Status != protocol.StatusDone; {
			if answer = a.request(protocol.HistoryRequest(verb, r), 0); len(answer.Body) > 0 {
				a.t.Fatalf("the rewind fails: %s", answer.Body)
			}
			if answer.Status == protocol.StatusDeclined {
				a.request(protocol.Wake{Life: answer.Number + 1}.Request(), 0)
			}
		}
	}
}

// repeated returns commands that each continue where the last one has ended.
func repeated(c mistake, times int) (all []mistake) {
	for range times {
		all, c.From = append(all, c), c.From+max(c.Put, c.Schedule)
	}
	return all
}

func TestHazard344_TheLargestCommandsCanBeUndone(t *testing.T) {
	const wide, largest = 500_000, 8<<20 - 100
	for name, c := range map[string]struct {
		before  []mistake
		mistake mistake
	}{
		"deleting 60 MB":        {repeated(mistake{Put: 10, RowBytes: wide}, 12), mistake{Delete: 120}},
		"overwriting wide rows": {repeated(mistake{Put: 10, RowBytes: wide}, 4), mistake{Put: 40, RowBytes: 4}},
		"replacing the state":   {[]mistake{{StateBytes: largest}}, mistake{Seed: 1, StateBytes: largest}},
		"canceling timers":      {repeated(mistake{Schedule: 10, RowBytes: wide}, 4), mistake{From: 1, Cancel: 38}},
		"ending with timers":    {repeated(mistake{Schedule: 10, RowBytes: wide}, 4), mistake{From: 39, Schedule: 2, End: true}},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "overwriting wide rows" {
				integration.Only(t)
			}
			a := newArchive(t, feature.Newest)
			for _, earlier := range c.before {
				call(a, commit, earlier)
			}
			before, want := a.now, a.contents()
			call(a, commit, c.mistake)

			// The follower takes over from a snapshot, so it has nothing but what it has derived and stored.
			next := newAlbumOf(t, archives, feature.Newest)
			next.now = a.now
			if err := next.Restore(bytes.NewReader(imageOf(t, &a.follower.State)), a.Index); err != nil {
				t.Fatal(err)
			}
			if next.rewindTo(before); next.contents() != want {
				t.Errorf("the rewind has left %d rows and %d timers", next.contents().films.Rows, next.Timers.Len())
			}
		})
	}
}

func imageOf(t *testing.T, s *State) []byte {
	t.Helper()
	image := bytes.NewBuffer(s.Head())
	write, _, err := s.Capture(feature.Newest)
	if err == nil {
		err = write(image)
	}
	if err != nil {
		t.Fatal(err)
	}
	return image.Bytes()
}

func TestDerivedVersionsGiveTheSamePastAsCarriedOnes(t *testing.T) {
	for seed := range uint64(10) {
		random, a := rand.New(rand.NewPCG(seed, 0)), newArchive(t, feature.Newest)
		was := make(map[int64]contents)
		var times []int64
		for range 30 {
			a.leader.CarriedBytes = random.IntN(3) * random.IntN(500)
			var items []protocol.Item
			for range 1 + random.IntN(3) { // commands that share an entry change the same rows and timers
				var recorded recordedCommand
				_, _ = commit.Call(t.Context(), &recorded, "a", mistake{
					Seed: byte(random.Int()), From: random.IntN(4), Put: random.IntN(4), Delete: random.IntN(2), Schedule: random.IntN(3), Cancel: random.IntN(2),
					RowBytes: random.IntN(200), StateBytes: random.IntN(100),
				})
				items = append(items, protocol.Item{Body: recorded.body})
			}
			a.runAll(items)
			times, was[a.now] = append(times, a.now), a.contents()
			if random.IntN(4) == 0 {
				if random.IntN(2) == 0 {
					call(a, commit, mistake{Schedule: random.IntN(2), Cancel: random.IntN(2), End: true})
				}
				to := times[random.IntN(len(times))]
				if a.rewindTo(to); a.contents() != was[to] {
					t.Fatalf("seed %d: the rewind gives %+v, want %+v", seed, a.contents(), was[to])
				}
			}
		}
	}
}

func TestNoEntryDerivesVersionsBesideRelease5(t *testing.T) {
	a := newArchive(t, feature.Release5)
	a.KnownRules, a.follower.KnownRules = feature.Release5, feature.Release5
	for _, c := range repeated(mistake{Put: 10, RowBytes: 500_000}, 4) {
		call(a, commit, c)
	}
	call(a, commit, mistake{Delete: 40})
	if r := a.Object.History(); r.Cause != history.TooLarge {
		t.Errorf("the history begins because %v", r.Cause)
	}
}

func TestAReplicaWithOtherRowsRefusesADerivation(t *testing.T) {
	a := newArchive(t, feature.Newest)
	call(a, commit, mistake{Schedule: 1, RowBytes: 10})
	for timer := range a.follower.Timers.All() {
		timer.Command = bytes.Clone(timer.Command)
		timer.Command[len(timer.Command)-1]++
	}
	var recorded recordedCommand
	_, _ = commit.Call(t.Context(), &recorded, "a", mistake{Cancel: 1})
	e, err := a.EvaluateAs(trial.Leader{CarriedBytes: 1}, a.now+1, []protocol.Item{{Body: recorded.body}}, false)
	if err != nil {
		t.Fatal(err)
	}
	if err := a.follower.Apply(a.Index+1, e.Entry, a.follower); !errors.Is(err, protocol.ErrDiffers) {
		t.Errorf("the follower applies the entry: %v", err)
	}
}

// goneDisk has lost its rows to a newer snapshot.
type goneDisk struct {
	rows.Disk
	total rows.Size
}

func (d goneDisk) Total() rows.Size { return d.total }
func (goneDisk) Err() error         { return errors.New("the rows were replaced") }

func (goneDisk) Get(string, []byte) []byte { return nil }

func TestAReplicaThatCannotReadItsOldRowsStoresNoSnapshot(t *testing.T) {
	a := newArchive(t, feature.Newest)
	call(a, commit, mistake{Put: 2, RowBytes: 10})
	gone := goneDisk{total: a.follower.Object.Rows().Total()}
	a.follower.Object.Store().Freeze(func() rows.Disk { return gone }).Stored(gone)
	a.leader.CarriedBytes = 1
	call(a, commit, mistake{Delete: 1})
	if _, _, _, _, err := a.follower.CaptureStored(feature.Newest, nil); !errors.Is(err, object.ErrUnreadRows) {
		t.Errorf("the snapshot: %v", err)
	}
}
