package releases

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/releases/club"
)

// clubAnswers is the part of answers.json that only the fleet of clubs has.
type clubAnswers struct {
	Clubs                map[string]*clubAnswer `json:",omitempty"`
	Committed, Undecided []club.Enrollment      `json:",omitempty"`
	Transfers            []club.Transfer        `json:",omitempty"` // from release 7 on
	FollowRules          []view.FollowRule      `json:",omitempty"`
}

// A clubAnswer is what a club has after all enrollments.
type clubAnswer struct {
	Cents      int
	Members    []club.Member `json:",omitempty"`
	LeaseDrift time.Duration `json:",omitempty"`
	Home       string        `json:",omitempty"`
}

// formerMember returns the member that has left a club.
func formerMember(name string) club.Member { return club.Member{Email: "former@" + name, City: "Oslo"} }

// The global indexes of a release keep serving or are completed, and its transaction functions are applied once.
// Changed leases and home zones stay as they were.
func TestDataOfClubs(t *testing.T) {
	t.Parallel()
	for _, r := range From(t, 6) {
		dir := filepath.Join(r.Dir, "clubs")
		text, err := os.ReadFile(filepath.Join(dir, "answers.json"))
		must(t, err)
		var a answers
		must(t, json.Unmarshal(text, &a))

		t.Run(r.Name+"/folders", func(t *testing.T) {
			slowUnlessNewest(t, r)
			t.Parallel()
			f := &testFleet{t: t, dir: Unpack(t, filepath.Join(dir, "folders.tar.gz")), types: []group.Type{club.Second.Type}}
			f.start(a.Killed.Add(time.Minute))
			f.checkUniqueKey("db/memory", a.Clubs["db/memory"].Members[0]) // without waiting for any build
			f.checkClubs(a.clubAnswers)
		})
		t.Run(r.Name+"/backups", func(t *testing.T) {
			integration.Only(t)
			t.Parallel()
			backup, err := os.Open(filepath.Join(Unpack(t, filepath.Join(dir, "backups.tar.gz")), "full.backup"))
			must(t, err)
			defer backup.Close()
			f := &testFleet{t: t, dir: t.TempDir(), types: []group.Type{club.Second.Type}, restored: true}
			f.start(a.Killed.Add(time.Minute))
			_, err = f.nodes[0].Restore(t.Context(), backup, view.RestoreOptions{})
			must(t, err)
			f.checkClubs(a.inBackup())
		})
	}
}

// inBackup leaves out what came after the backup.
func (a clubAnswers) inBackup() clubAnswers {
	late := func(e club.Enrollment) bool { return strings.HasPrefix(e.Club, logPrefix) }
	a.Committed = slices.DeleteFunc(slices.Clone(a.Committed), late)
	a.Undecided = slices.DeleteFunc(slices.Clone(a.Undecided), late)
	a.Transfers = slices.DeleteFunc(slices.Clone(a.Transfers), func(x club.Transfer) bool {
		return strings.HasPrefix(x.To, logPrefix)
	})
	a.Clubs, a.FollowRules = maps.Clone(a.Clubs), a.FollowRules[:1]
	maps.DeleteFunc(a.Clubs, func(name string, _ *clubAnswer) bool { return strings.HasPrefix(name, logPrefix) })
	return a
}

var clubIndexes = []string{"email", "city", "size", "badge", "word"}

func (f *testFleet) awaitIndexes(names ...string) {
	ctx, cancel := context.WithTimeout(f.t.Context(), patience)
	defer cancel()
	for _, name := range names {
		must(f.t, f.nodes[0].AwaitIndex(ctx, club.TypeName, name))
	}
}

func (f *testFleet) checkClubs(a clubAnswers) {
	t, node := f.t, f.nodes[0]
	f.awaitIndexes(clubIndexes...)
	for _, e := range a.Committed { // before a repetition could make up for a loss
		f.checkClub(e.Payer, a.Clubs[e.Payer])
		f.checkClub(e.Club, a.Clubs[e.Club])
	}
	for _, e := range slices.Concat(a.Committed, a.Undecided) {
		if added, err := club.Second.Enroll(t.Context(), node, e); !added || err != nil {
			t.Errorf("repeating %+v gives %t, %v", e, added, err)
		}
	}
	for _, x := range a.Transfers {
		if !strings.HasSuffix(x.To, "unasked") { // it has committed
			f.checkClub(x.From, a.Clubs[x.From])
			f.checkClub(x.To, a.Clubs[x.To])
		}
		if moved, err := club.Second.Move(t.Context(), node, x); !moved || err != nil {
			t.Errorf("repeating %+v gives %t, %v", x, moved, err)
		}
	}
	var former []club.Member
	for name, want := range a.Clubs {
		f.checkClub(name, want)
		former = append(former, formerMember(name))
	}
	f.checkIndexes(a.Clubs)
	if _, err := club.Second.Join.Call(t.Context(), node, "newcomer", former); err != nil {
		t.Errorf("the addresses of former members are not free: %v", err)
	}
	rules, err := node.FollowRules(t.Context())
	must(t, err)
	for _, want := range a.FollowRules {
		if !slices.Contains(rules, want) {
			t.Errorf("the rules for following callers are %+v, and lack %+v", rules, want)
		}
	}
}

func (f *testFleet) checkClub(name string, want *clubAnswer) {
	t, ctx := f.t, f.t.Context()
	for _, node := range f.nodes {
		got, err := club.Second.Read.Call(ctx, node, name, group.None{}, group.AnyMember())
		if err != nil || got != (club.Club{Cents: want.Cents, Members: len(want.Members)}) {
			t.Errorf("%s on %s is %+v, %v; want %d cents and %d members",
				name, node.Name(), got, err, want.Cents, len(want.Members))
		}
	}
	if c, err := f.nodes[0].GroupConfig(ctx, name); err != nil || c.LeaseDrift != want.LeaseDrift {
		t.Errorf("the LeaseDrift of %s is %v, %v; want %v", name, c.LeaseDrift, err, want.LeaseDrift)
	}
	if want.Home != "" && !f.restored { // backups have only the rules
		if e, err := f.nodes[0].Explain(ctx, name); err != nil || e.Home != want.Home {
			t.Errorf("the home of %s is %q, %v; want %q", name, e.Home, err, want.Home)
		}
	}
	if len(want.Members) > 0 {
		f.checkUniqueKey(name, want.Members[0])
	}
}

func (f *testFleet) checkUniqueKey(owner string, m club.Member) {
	t := f.t
	if hit, _, err := club.Second.ByEmail.Get(t.Context(), f.nodes[1], m.Email); err != nil || hit.Object != owner ||
		hit.Row != m {
		t.Errorf("the lookup of %s finds %+v, %v", m.Email, hit, err)
	}
	if _, err := club.Second.Join.Call(t.Context(), f.nodes[2], "newcomer", []club.Member{m}); !errors.Is(err,
		group.ErrDuplicate) {
		t.Errorf("another club takes %s: %v", m.Email, err)
	}
}

// checkIndexes waits until the indexes list each member once, and then has the fleet verify them.
func (f *testFleet) checkIndexes(clubs map[string]*clubAnswer) {
	t, p := f.t, club.Second
	want := make(map[group.Hit[club.Member]]int)
	for name, c := range clubs {
		for _, m := range c.Members {
			want[group.Hit[club.Member]{Object: name, Row: m}] = 1
		}
	}
	for name, index := range map[string]group.GlobalRange[string, club.Member]{
		"email": p.ByEmail.From(""), "city": p.ByCity.From(""), "badge": p.ByBadge.From(""),
		"word": p.ByWord.Prefix("badge of "),
	} {
		await(t, func() error {
			got := make(map[group.Hit[club.Member]]int)
			for hit, err := range index.All(t.Context(), f.nodes[0]) {
				if err != nil {
					return err
				}
				got[hit]++
			}
			return expect(maps.Equal(got, want), "the index %s lists %v, want %v", name, got, want)
		})
	}
	for _, name := range clubIndexes {
		if c, err := f.nodes[0].VerifyIndex(t.Context(), club.TypeName, name); err != nil || !c.OK() || c.Keys == 0 {
			t.Errorf("verifying the index %s gives %+v, %v", name, c, err)
		}
	}
}

// A fleet that is upgraded while it is stopped keeps its cluster version until all nodes are back. Until then,
// transaction functions and unique keys must work as they did under that version.
func TestClubsServeWhileAMissingNodeHoldsBackTheClusterVersion(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	dir := filepath.Join(Root(t), "testdata", "release6", "clubs")
	text, err := os.ReadFile(filepath.Join(dir, "answers.json"))
	must(t, err)
	var a answers
	must(t, json.Unmarshal(text, &a))
	f := &testFleet{t: t, dir: Unpack(t, filepath.Join(dir, "folders.tar.gz")), types: []group.Type{club.Second.Type}}
	clock := ClockAt(a.Killed.Add(time.Minute))
	for _, name := range nodeNames[:2] {
		f.open(name, clock)
	}
	f.activate()
	f.awaitIndexes("email")

	for round := range 4 { // with and without a lookup, functions compete for a key and for an object
		m := club.Member{Email: fmt.Sprint(round, "@contested"), City: "Oslo"}
		var winners atomic.Int32
		var rivals sync.WaitGroup
		for i := range 4 {
			e := club.Enrollment{Key: fmt.Sprint(round, "/", i), Payer: "db/memory", Member: m, Blind: round%2 == 1}
			e.Club = []string{"db/disk", "log/memory"}[i/2]
			rivals.Go(func() {
				added, err := club.Second.Enroll(t.Context(), f.nodes[i%2], e)
				for end := time.Now().Add(patience); group.IsTemporary(err) && time.Now().Before(end); {
					added, err = club.Second.Enroll(t.Context(), f.nodes[i%2], e)
				}
				if err != nil {
					t.Errorf("%+v: %v", e, err)
				} else if added {
					winners.Add(1)
				}
			})
		}
		rivals.Wait()
		if winners.Load() != 1 {
			t.Errorf("round %d has %d winners", round, winners.Load())
		}
	}
	if s, err := f.nodes[0].Status(t.Context()); err != nil || s.ClusterVersion != feature.Release6 {
		t.Errorf("the cluster version is %d, %v", s.ClusterVersion, err)
	}
}
