package queue

import (
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/replica/engine/parked"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

var begin = requestProposal(protocol.Begin{}.Request())

// However many transactions come that hold other groups, one that begins here gets its turn.
func TestPreparesGoFirstButNobodyStarves(t *testing.T) {
	waiting := numbered(begin, begin)
	var served []uint64 // 0 for a prepare
	for !slices.Contains(served, 2) && len(served) < 100 {
		waiting = append(waiting, Proposal{Request: protocol.Head{Kind: protocol.RequestPrepare}, HoldsOthers: true})
		preferPrepare(waiting)
		served, waiting = append(served, waiting[0].Item.Sequence), waiting[1:]
	}
	prepares := make([]uint64, mostOvertakes)
	if want := slices.Concat(prepares, []uint64{1}, prepares, []uint64{2}); !slices.Equal(served, want) {
		t.Errorf("served %v, want %v", served, want)
	}
}

// numbered counts proposals from 1 on.
func numbered(waiting ...Proposal) []Proposal {
	for i := range waiting {
		waiting[i].Item.Sequence = uint64(i + 1)
	}
	return waiting
}

func expectOrder(t *testing.T, waiting []Proposal, want ...uint64) {
	t.Helper()
	if !slices.EqualFunc(waiting, want, func(p Proposal, n uint64) bool { return p.Item.Sequence == n }) {
		var got []uint64
		for _, p := range waiting {
			got = append(got, p.Item.Sequence)
		}
		t.Fatalf("the order is %v, want %v", got, want)
	}
}

func requestProposal(r protocol.Request) Proposal {
	p := Proposal{Item: protocol.Item{Kind: protocol.ItemRequest, Body: protocol.Terms{}.Item(r.Encode())}}
	p.Describe(&r)
	return p
}

func TestAdvanceKeepsTheOrderOfBothKinds(t *testing.T) {
	const count = 6
	for set := range 1 << count {
		var wanted, others []uint64
		isWanted := func(p *Proposal) bool { return set>>(p.Item.Sequence-1)&1 != 0 }
		waiting := numbered(make([]Proposal, count)...)
		for _, p := range waiting {
			if isWanted(&p) {
				wanted = append(wanted, p.Item.Sequence)
			} else {
				others = append(others, p.Item.Sequence)
			}
		}
		n := advance(waiting, isWanted)
		expectOrder(t, waiting[:n], wanted...)
		expectOrder(t, waiting[n:], others...)
	}
}

func TestReleasesGoFirstInTheOrderOfTheirSeries(t *testing.T) {
	resolve := func(id byte) Proposal {
		return requestProposal(protocol.Resolve{Transaction: protocol.ID{id}}.Request())
	}
	l := Lock{Successors: []protocol.ID{{2}, {3}, {4}, {5}}}
	l.Holder = protocol.ID{1}
	waiting := numbered(Proposal{}, resolve(5), resolve(3), resolve(2), resolve(1))
	n, mayFree := advanceReleases(waiting, l)
	if mayFree {
		t.Error("the object may be free while a release is missing")
	}
	expectOrder(t, waiting[:n], 5, 4, 3)
	expectOrder(t, waiting[n:], 1, 2)
}

// inSeries returns a prepare that can share a lock with others of its coordinator.
func inSeries(coordinator string) Proposal {
	return requestProposal(protocol.DirectPrepare{Coordinator: coordinator, InSeries: true}.Request())
}

func TestTheNextLockerTakesItsSeriesAlong(t *testing.T) {
	waiting := numbered(Proposal{}, inSeries("x"), inSeries("y"), inSeries(""), inSeries("x"), inSeries("y"))
	chooseLocker(waiting, 1)
	expectOrder(t, waiting, 1, 2, 5, 3, 4, 6)
}

func TestASeriesDoesNotStarveOtherLockers(t *testing.T) {
	member := inSeries("x")
	waiting := numbered(member, begin, member, member)
	for range mostOvertakes {
		gatherSeries(waiting)
		expectOrder(t, waiting, 1, 3, 4, 2)
		waiting = numbered(member, waiting[3], member, member)
	}
	gatherSeries(waiting)
	expectOrder(t, waiting, 1, 2, 3, 4)
}

func TestCommandsDoNotStarveALocker(t *testing.T) {
	voted := Proposal{Request: protocol.Head{Kind: protocol.RequestVoted}, Direct: new(parked.Transaction)}
	waiting := numbered(Proposal{}, voted, begin, begin)
	for range mostOvertakes {
		chooseLocker(waiting, 2)
		expectOrder(t, waiting, 1, 2, 3, 4)
	}
	chooseLocker(waiting, 2)
	expectOrder(t, waiting, 3, 1, 2, 4)
}

func TestOnlyThePrepareWhoseTurnItIsOutlastsAConflict(t *testing.T) {
	for mayBeFree, left := range map[bool][]uint64{false: {1, 4, 5}, true: {1, 2, 4, 5}} {
		busy := 0
		prepare := func(id byte, waits bool) Proposal {
			p := requestProposal(protocol.Prepare{Transaction: protocol.ID{id}, NoWait: !waits}.Request())
			p.Done = func([]byte, error) { busy++ }
			return p
		}
		q := Queue{waiting: numbered(Proposal{}, prepare(2, false), prepare(3, false), prepare(4, true), prepare(1, false))}
		q.answerConflicts(protocol.ID{1}, mayBeFree)
		if expectOrder(t, q.waiting, left...); busy+len(left) != 5 {
			t.Errorf("%d prepares were answered, and %d proposals are left", busy, len(left))
		}
	}
}
