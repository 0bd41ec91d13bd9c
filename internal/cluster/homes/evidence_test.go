package homes

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// calls are those of zones a, b and c in one round.
type calls [3]uint32

// play returns the first new home and its round, counted from 1.
func play(s situation, rounds ...[]calls) (zone string, round int) {
	var e evidence
	for i, one := range slices.Concat(rounds...) {
		for z, n := range one {
			e.add(string(rune('a'+z)), n)
		}
		if zone := e.judge(s); zone != "" {
			return zone, i + 1
		}
	}
	return "", 0
}

func times(n int, rounds ...calls) []calls { return slices.Repeat(rounds, n) }

func TestAHomeChangesOnLastingEvidence(t *testing.T) {
	atA := situation{home: "a", leader: "a"}
	cooling := situation{home: "a", leader: "a", cooldown: true}
	for _, c := range []struct {
		name   string
		s      situation
		rounds []calls
		zone   string
		round  int
	}{
		{"callers stay", atA, times(50, calls{50, 0, 0}), "", 0},
		{"five calls a second move", atA, append(times(30, calls{50, 0, 0}), times(9, calls{0, 50, 0})...), "b", 35},
		{"a quiet group", atA, times(50, calls{0, 0, 1}), "c", 18},
		{"two zones are ahead, and one wins", atA, times(9, calls{0, 50, 49}), "b", 3},
		{"a small lead of many calls", atA, times(50, calls{10_000, 14_000, 0}), "", 0},
		{"a burst", atA, append(times(1, calls{0, 5000, 0}), times(50, calls{})...), "", 0},
		{"a burst among other calls", atA, append(times(1, calls{5, 5000, 0}), times(50, calls{5, 1, 0})...), "", 0},
		{"reports that arrive a round apart", atA, append(times(1, calls{0, 1000, 0}), times(50, calls{1000, 1000, 0})...), "", 0},
		{"callers that take turns", atA, times(50, calls{0, 100, 0}, calls{100, 0, 0}), "", 0},
		{"a majority", atA, times(9, calls{20, 80, 0}), "b", 3},
		{"a majority during a cooldown", cooling, times(50, calls{20, 80, 0}), "", 0},
		{"nearly all calls during a cooldown", cooling, times(9, calls{2, 50, 0}), "b", 6},
		{"no home, and callers beside the leader", situation{leader: "a"}, times(9, calls{50, 5, 0}), "a", 3},
		{"no home, and callers elsewhere", situation{leader: "a"}, times(9, calls{5, 0, 50}), "c", 3},
		{"no home, and callers everywhere", situation{leader: "a"}, times(50, calls{51, 50, 0}), "", 0},
	} {
		if zone, round := play(c.s, c.rounds); zone != c.zone || round != c.round {
			t.Errorf("%s: home %q in round %d, want %q in round %d", c.name, zone, round, c.zone, c.round)
		}
	}
}

// For half an hour, 1,000 groups get calls from random zones at each of several rates.
func TestHazard380_ChanceMovesAlmostNoHome(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, perRound := range []int{1, 10, 50} {
		moved := 0
		for range 1000 {
			rounds := make([]calls, 180)
			for i := range rounds {
				for range perRound {
					rounds[i][random.IntN(3)]++
				}
			}
			if zone, _ := play(situation{home: "a", leader: "a"}, rounds); zone != "" {
				moved++
			}
		}
		if moved > 2 {
			t.Errorf("with %d calls in a round, %d of 1,000 homes have moved", perRound, moved)
		}
	}
}

func TestEvidenceOfIdleGroupsIsForgotten(t *testing.T) {
	var e evidence
	e.add("a", 2)
	for round := range maxIdleRounds + 1 {
		e.judge(situation{home: "a"})
		if got, crowded := e.isStale(false), e.isStale(true); got != (round == maxIdleRounds) || crowded != (round >= 2) {
			t.Fatalf("after %d idle rounds: stale %v, and %v if room is short", round, got, crowded)
		}
	}
}
