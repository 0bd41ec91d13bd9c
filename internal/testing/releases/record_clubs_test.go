//go:build unix

package releases

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/testing/releases/club"
)

// TestRecordClubs writes the directory clubs of a release, see testdata/add-release.
func TestRecordClubs(t *testing.T) { recordInOneProcess(t, "clubs", recordClubs, checkTableStorage) }

// A clubScript fills clubs, and notes what they must have in the end.
type clubScript struct {
	*recorder
	fleet  *testFleet
	poster coordinator.Poster // of any node
}

func recordClubs(t *testing.T, work string) *recorder {
	f := &testFleet{t: t, dir: filepath.Join(work, "folders"), types: []group.Type{club.First.Type}, spillBytes: 4 << 10}
	f.start(time.Now())
	r := &recorder{t: t, node: f.nodes[0], work: work, types: map[string]string{}}
	r.Clubs = map[string]*clubAnswer{}
	s := &clubScript{recorder: r, fleet: f}
	f.awaitIndexes("email", "city", "size")
	s.open("db/disk", 200)
	s.open("db/memory", 3)
	s.open("unloaded/memory", 3)
	s.open("db/stalled", 3)
	s.join("db/stalled", club.Member{Email: "stalled@example.com", City: club.StallCity})
	s.changeLeases("db/")
	s.giveHomes("db/")
	must(t, r.node.RebuildIndex(t.Context(), club.TypeName, "city", 3))
	s.awaitIndex("city", func(x view.GlobalIndex) bool { return x.State == view.IndexReady && x.Shards == 3 })
	must(t, r.node.Erase(t.Context())) // it flushes the rows on disk, and takes snapshots of the catalog and the shards

	f.stop()
	club.Stalls.Store(true)
	f.types = []group.Type{club.Second.Type}
	f.poster = func(p coordinator.Poster) coordinator.Poster {
		s.poster = p
		return holdingPoster{p, t, work}
	}
	f.start(time.Now())
	r.node = f.nodes[0]
	s.awaitStalledBuilds()
	s.leaveFunctions("db/")
	s.leaveTransfers("db/")
	r.backup("full.backup", nil, func() {})

	s.open("log/memory", 3)
	s.changeLeases(logPrefix)
	s.giveHomes(logPrefix)
	s.leaveFunctions(logPrefix)
	s.leaveTransfers(logPrefix)
	s.awaitStalledBuilds()
	s.leaveQueue("log/queued")
	return r
}

// open adds a club with 100 cents and some members. One more member joins it and leaves.
func (s *clubScript) open(name string, members int) string {
	place, _, _ := strings.Cut(name, "/")
	must(s.t, s.node.AddConsensusGroup(s.t.Context(), name, 3, s.fleet.types[0], fleet.WithConfig(places[place+"/"])))
	_, err := club.First.Pay.Call(s.t.Context(), s.node, name, 100)
	must(s.t, err)
	s.Clubs[name] = &clubAnswer{Cents: 100}
	all := []club.Member{formerMember(name)}
	for i := range members {
		all = append(all, club.Member{Email: fmt.Sprint(i, "@", name), City: []string{"Oslo", "Lima", "Zürich"}[i%3]})
	}
	s.join(name, all...)
	_, err = club.First.Leave.Call(s.t.Context(), s.node, name, all[0].Email)
	must(s.t, err)
	s.Clubs[name].Members = all[1:]
	return name
}

func (s *clubScript) join(name string, members ...club.Member) {
	_, err := club.First.Join.Call(s.t.Context(), s.node, name, members)
	must(s.t, err)
	s.Clubs[name].Members = append(s.Clubs[name].Members, members...)
}

func (s *clubScript) awaitIndex(name string, is func(view.GlobalIndex) bool) {
	s.t.Helper()
	await(s.t, func() error {
		all, err := s.node.Indexes(s.t.Context())
		found := slices.ContainsFunc(all, func(x view.GlobalIndex) bool { return x.Name == name && is(x) })
		return errors.Join(err, expect(found, "the indexes are %+v", all))
	})
}

func (s *clubScript) awaitStalledBuilds() {
	for _, name := range []string{"badge", "word"} {
		s.awaitIndex(name, func(x view.GlobalIndex) bool {
			return x.State == view.IndexBuilding && x.Entries > 0 && x.Waits != ""
		})
	}
}

// changeLeases turns on the leases of three clubs. It then turns one off again, and changes another.
func (s *clubScript) changeLeases(prefix string) {
	const first = 50 * time.Millisecond
	for what, last := range map[string]time.Duration{"on": first, "off": 0, "changed": 2 * first} {
		name := s.open(prefix+"lease/"+what, 0)
		for _, drift := range []time.Duration{first, last} {
			must(s.t, s.node.ChangeGroupConfig(s.t.Context(), name, func(c *group.Config) error {
				c.LeaseDrift = drift
				return nil
			}))
		}
		s.Clubs[name].LeaseDrift = last
	}
}

// giveHomes sets a rule for following callers, and has each node create a club that it covers.
func (s *clubScript) giveHomes(prefix string) {
	t, rule := s.t, view.FollowRule{Prefix: prefix + "home/", Mode: view.FollowOn}
	s.FollowRules = append(s.FollowRules, rule)
	for _, node := range s.fleet.nodes {
		must(t, node.SetFollowRule(t.Context(), rule))
		name := rule.Prefix + node.Name()
		_, err := club.First.Pay.Call(t.Context(), node, name, 100)
		must(t, err)
		e, err := node.Explain(t.Context(), name)
		must(t, errors.Join(err, expect(e.Home == node.Name(), "the home of %s is %q", name, e.Home)))
		s.Clubs[name] = &clubAnswer{Cents: 100, Home: e.Home}
	}
}

// leaveFunctions leaves transaction functions at each stage. The names of the clubs decide which requests wait, see
// isHeld.
func (s *clubScript) leaveFunctions(prefix string) {
	s.commit(s.enrollment(prefix+"function/done/", "a", "b"))

	ordered := s.enrollment(prefix+"function/committed/", "a", "b unheard")
	ordered.Unless = "free@" + ordered.Club
	s.commit(ordered)
	s.awaitHeld(protocol.RequestResolve, ordered.Club)
	ordered = s.enrollment(prefix+"function/undecided/", "b unasked", "a")
	ordered.Unless = "free@" + ordered.Club
	s.abandon(ordered, ordered.Payer)

	direct := s.enrollment(prefix+"function/direct/committed/", "a unheard", "b")
	direct.Blind = true
	s.commit(direct)
	s.awaitHeld(protocol.RequestResolve, direct.Payer)
	direct = s.enrollment(prefix+"function/direct/undecided/", "b", "a unanswered")
	direct.Blind = true
	s.abandon(direct, direct.Club)

	held := s.enrollment(prefix+"function/holding/", "a", "b unheard")
	s.hold(held.Club)
	s.Undecided = append(s.Undecided, held)
}

// enrollment opens two clubs, and notes what they have once the enrollment has committed.
func (s *clubScript) enrollment(prefix, payer, joined string) club.Enrollment {
	e := club.Enrollment{
		Key: "enroll", Payer: s.open(prefix+payer, 0), Club: s.open(prefix+joined, 0),
		Member: club.Member{Email: "new@" + prefix, City: "Oslo"},
	}
	s.Clubs[e.Payer], s.Clubs[e.Club] = &clubAnswer{Cents: 99}, &clubAnswer{Cents: 101, Members: []club.Member{e.Member}}
	return e
}

func (s *clubScript) commit(e club.Enrollment) {
	added, err := club.Second.Enroll(s.t.Context(), s.node, e)
	must(s.t, errors.Join(err, expect(added, "%+v has added no member", e)))
	s.Committed = append(s.Committed, e)
}

// abandon runs a function until its commit waits for a club. Then the caller goes away.
func (s *clubScript) abandon(e club.Enrollment, waitsFor string) {
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	go club.Second.Enroll(ctx, s.node, e)
	s.awaitHeld(protocol.RequestPrepare, waitsFor)
	s.Undecided = append(s.Undecided, e)
}

// leaveTransfers leaves transactions that move a unique key, as functions and as listed steps, at each stage.
func (s *clubScript) leaveTransfers(prefix string) {
	for kind, listed := range map[string]bool{"function": false, "listed": true} {
		for _, to := range []string{"done/b", "committed/b unheard", "undecided/b unasked"} {
			to = prefix + "transfer/" + kind + "/" + to
			m := club.Member{Email: "moves@" + to, City: "Lima"}
			x := club.Transfer{Key: "transfer", Member: m, Listed: listed}
			x.From, x.To = s.open(path.Dir(to)+"/a", 0), s.open(to, 0)
			s.join(x.From, m)
			s.Clubs[x.From].Members, s.Clubs[x.To].Members = nil, []club.Member{m}
			s.Transfers = append(s.Transfers, x)
			s.leaveTransfer(x)
		}
	}
}

func (s *clubScript) leaveTransfer(x club.Transfer) {
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	if strings.HasSuffix(x.To, "unasked") {
		go club.Second.Move(ctx, s.node, x)
		await(s.t, func() error {
			held, _ := os.ReadFile(heldFile(s.work, protocol.RequestPrepare, x.To))
			steps, err := typedef.StepsFormat.Decode(held)
			return errors.Join(err, expect(len(steps) > 0 && len(steps[0].Moves) > 0, "%+v moves no key: %+v", x, steps))
		})
		return
	}
	moved, err := club.Second.Move(ctx, s.node, x)
	must(s.t, errors.Join(err, expect(moved, "%+v has moved no member", x)))
	if strings.HasSuffix(x.To, "unheard") {
		s.awaitHeld(protocol.RequestResolve, x.To)
	}
}

// hold takes a hold, as a function does after several conflicts, and waits until the request that would end it is
// stalled.
func (s *clubScript) hold(name string) {
	id := protocol.ID(typedef.HoldID(1))
	encoded := append([]byte{byte(protocol.RequestPrepare), 0}, id[:]...) // releases share only the encoding
	r, err := protocol.DecodeRequest(append(encoded, 0, byte(protocol.Hold), 0, 0, 0, 0, 0))
	must(s.t, err)
	must(s.t, s.poster.Post(s.t.Context(), coordinator.Address{Name: name}, r)[0].Err)
	s.awaitHeld(protocol.RequestResolve, name)
}

// leaveQueue leaves a change that a lagging index lacks, because its shard is held. Nothing may follow but the kill.
func (s *clubScript) leaveQueue(name string) {
	s.open(name, 0)
	x := s.fleet.undoers[0].Router.Catalog.Indexes().Find(club.TypeName, "city")
	layout := x.At(globalindex.Ready)
	s.hold(x.ShardName(layout, x.ShardOf(layout, &globalindex.Place{Object: name})))
	s.join(name, club.Member{Email: "queued@example.com", City: "Quito"})
	s.awaitIndex("city", func(x view.GlobalIndex) bool { return x.Lag > 0 })
	_, found, err := club.Second.ByCity.Get(s.t.Context(), s.node, "Quito")
	must(s.t, errors.Join(err, expect(!found, "the index does not lag")))
}
