package homes

import (
	"math"
	"slices"
	"time"
)

// Round is how often nodes report their counts, and judges decide.
const Round = 10 * time.Second

const (
	// Earlier calls lose weight by the factor fading in each round, but only while there are more than memory of them. So a busy group is judged by
	// its last half minute, and a quiet one by its last calls.
	fading = 0.7
	memory = 60

	// A zone is ahead of another if it has margin times as many calls, and if the difference is at least sigmas standard deviations of what
	// chance gives two equal zones. One look in 30,000 passes the second test by chance, and 16 calls against none are the fewest that pass it.
	margin = 1.5
	sigmas = 4
	// It must be ahead in aheadRounds. That ignores bursts, and reports that arrive a round apart.
	aheadRounds = 3

	// During a cooldown, it must also have had the part aloneShare of the calls in each of the last aloneRounds.
	aloneShare  = 0.9
	aloneRounds = 6

	// maxIdleRounds is after how many rounds without a call evidence is forgotten.
	maxIdleRounds = 60
)

// evidence is what a judge knows of the calls of one group. It is pure: its only clock is the call of judge.
type evidence struct {
	zones        []zoneCalls
	ahead, alone streak
	idle         int // rounds since the last call
}

type zoneCalls struct {
	name          string
	fresh, recent float64 // of this round; of all rounds, with fading
}

// streak counts the rounds in which the same zone has met a condition.
type streak struct {
	zone   string
	rounds int
}

func (s *streak) extend(zone string) {
	if s.zone != zone {
		*s = streak{zone: zone}
	}
	s.rounds++
}

// situation is what the catalog says about a group.
type situation struct {
	home     string // empty if it has none
	leader   string // the zone of its preferred leader
	cooldown bool   // its target has changed a short while ago
}

func (e *evidence) add(zone string, calls uint32) {
	at := slices.IndexFunc(e.zones, func(z zoneCalls) bool { return z.name == zone })
	if at < 0 {
		at, e.zones = len(e.zones), append(e.zones, zoneCalls{name: zone})
	}
	e.zones[at].fresh += float64(calls)
}

// judge ends a round. It returns the zone that should become the group's home, or "" if nothing should change.
func (e *evidence) judge(s situation) string {
	fresh, recent := e.totals()
	if fresh == 0 {
		e.idle++
		return ""
	}
	e.idle = 0
	var best, busiest zoneCalls
	for i := range e.zones {
		z := &e.zones[i]
		if recent > memory {
			z.recent *= fading
		}
		if z.recent += z.fresh; z.recent > best.recent {
			best = *z
		}
		if z.fresh > busiest.fresh {
			busiest = *z
		}
	}
	rival := e.rival(best.name, s)
	for i := range e.zones {
		e.zones[i].fresh = 0
	}

	if busiest.fresh >= aloneShare*fresh {
		e.alone.extend(busiest.name)
	} else {
		e.alone = streak{}
	}
	if best.name == s.home || !isAhead(best.recent, rival.recent) {
		e.ahead = streak{}
		return ""
	}
	if best.fresh > rival.fresh {
		e.ahead.extend(best.name)
	}
	if e.ahead.zone != best.name || e.ahead.rounds < aheadRounds || s.cooldown && (e.alone.zone != best.name || e.alone.rounds < aloneRounds) {
		return ""
	}
	return best.name
}

// rival returns the zone that a candidate must beat: the home, or else the zone that leads. If that is the candidate, it must beat all others.
func (e *evidence) rival(candidate string, s situation) (rival zoneCalls) {
	present := s.home
	if present == "" {
		present = s.leader
	}
	for _, z := range e.zones {
		if z.name != candidate && (z.name == present || present == candidate && z.recent > rival.recent) {
			rival = z
		}
	}
	return rival
}

func isAhead(calls, others float64) bool {
	return calls >= margin*others && calls-others >= sigmas*math.Sqrt(calls+others)
}

func (e *evidence) totals() (fresh, recent float64) {
	for _, z := range e.zones {
		fresh, recent = fresh+z.fresh, recent+z.recent
	}
	return fresh, recent
}

// isStale reports whether the evidence can be forgotten. If the judge is short of room, groups that are rarely called make way.
func (e *evidence) isStale(crowded bool) bool {
	fresh, recent := e.totals()
	return fresh == 0 && (e.idle >= maxIdleRounds || crowded && float64(e.idle) >= recent)
}
