package rsm

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/rows"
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
	c := contents{films: a.Object.Rows().Size("films"), index: a.Object.Rows().Size("films\x00size"), state: string(a.Object.data)}
	for t := range a.Timers.All() {
		c.timers = c.timers.With(t.Key, nil, t.Command)
	}
	return c
}

// rewindTo takes the object through a whole rewind, and wakes it if it has ended.
func (a *album) rewindTo(to int64) {
	a.t.Helper()
	r := history.Rewind{Number: a.now, To: to}
	for _, verb := range []HistoryVerb{RewindFreeze, RewindApply, RewindRelease} {
		for answer := pending; answer.Status != StatusDone; {
			if answer = a.request(HistoryRequest(verb, r), 0); len(answer.Body) > 0 {
				a.t.Fatalf("the rewind fails: %s", answer.Body)
			}
			if answer.Status == StatusDeclined {
				a.request(Request{Kind: RequestWake, Number: answer.Number + 1}, 0)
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
			a := newArchive(t, DerivedRules)
			for _, earlier := range c.before {
				call(a, commit, earlier)
			}
			before, want := a.now, a.contents()
			call(a, commit, c.mistake)

			// The follower takes over from a snapshot, so it has nothing but what it has derived and stored.
			next := newAlbumOf(t, archives, DerivedRules)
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
	write, _, err := s.Capture(NewestRules)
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
		random, a := rand.New(rand.NewPCG(seed, 0)), newArchive(t, DerivedRules)
		was := make(map[int64]contents)
		var times []int64
		for range 30 {
			a.leader.CarriedBytes = random.IntN(3) * random.IntN(500)
			var items []Item
			for range 1 + random.IntN(3) { // commands that share an entry change the same rows and timers
				var recorded recordedCommand
				_, _ = commit.Call(t.Context(), &recorded, "a", mistake{
					Seed: byte(random.Int()), From: random.IntN(4), Put: random.IntN(4), Delete: random.IntN(2), Schedule: random.IntN(3), Cancel: random.IntN(2),
					RowBytes: random.IntN(200), StateBytes: random.IntN(100),
				})
				items = append(items, Item{Body: recorded.body})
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
	a := newArchive(t, HistoryRules)
	a.KnownRules, a.follower.KnownRules = HistoryRules, HistoryRules
	for _, c := range repeated(mistake{Put: 10, RowBytes: 500_000}, 4) {
		call(a, commit, c)
	}
	call(a, commit, mistake{Delete: 40})
	if r := a.Object.History(); r.Cause != history.TooLarge {
		t.Errorf("the history begins because %v", r.Cause)
	}
}

func TestAReplicaWithOtherRowsRefusesADerivation(t *testing.T) {
	a := newArchive(t, DerivedRules)
	call(a, commit, mistake{Schedule: 1, RowBytes: 10})
	for timer := range a.follower.Timers.All() {
		timer.Command = bytes.Clone(timer.Command)
		timer.Command[len(timer.Command)-1]++
	}
	var recorded recordedCommand
	_, _ = commit.Call(t.Context(), &recorded, "a", mistake{Cancel: 1})
	e, err := a.EvaluateAs(Leader{CarriedBytes: 1}, a.now+1, []Item{{Body: recorded.body}}, false)
	if err != nil {
		t.Fatal(err)
	}
	if err := a.follower.Apply(a.Index+1, e.Entry, a.follower); !errors.Is(err, ErrDiffers) {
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
	a := newArchive(t, DerivedRules)
	call(a, commit, mistake{Put: 2, RowBytes: 10})
	gone := goneDisk{total: a.follower.Object.Rows().Total()}
	a.follower.Object.rows.Freeze(func() rows.Disk { return gone }).Stored(gone)
	a.leader.CarriedBytes = 1
	call(a, commit, mistake{Delete: 1})
	if _, _, _, _, err := a.follower.CaptureStored(NewestRules, nil); !errors.Is(err, ErrUnreadRows) {
		t.Errorf("the snapshot: %v", err)
	}
}

// FuzzDerivations applies any bytes as the derivations of an entry, which must not panic.
func FuzzDerivations(f *testing.F) {
	journal := rows.Journal{Memory: new(rows.Memory)}
	journal.Set("films", []byte("a"), []byte("b"))
	journal.Set("films", []byte("a"), nil)
	changes := journal.Since(0)
	f.Add(derivationsFormat.Append(nil, []derivation{{To: len(changes), Timers: [][]byte{{1}}, AllOthers: true}}))
	f.Add(derivationsFormat.Append(nil, []derivation{{From: 3, To: 2}}))
	f.Add(derivationsFormat.Append(nil, []derivation{{Into: history.Derivation{Slot: 200}}}))
	f.Fuzz(func(t *testing.T, derivations []byte) {
		s := State{Object: &Object{rows: new(rows.Memory)}}
		if err := s.replayRows(changes, derivations); err == nil && s.Object.Rows().Size("films").Rows > 1 {
			t.Errorf("the changes have left %+v", s.Object.Rows().Size("films"))
		}
	})
}
