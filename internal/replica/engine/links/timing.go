package links

import (
	"math/bits"
	"slices"
	"time"
)

// TCP repeats a lost packet after at least 200 ms. So a link that loses packets shows in heartbeats that are late by about that much.
const (
	lateBy = 150 * time.Millisecond
	// A link is lossy from lossyFrom stalls among the last 128 heartbeats, which takes a loss of about 3%, until calmFor heartbeats in a row had none.
	// A stall is a run of late heartbeats. So one outage, or a change to a longer route, counts once.
	lossyFrom, calmFor = 5, 75
	// A process notices only afterwards that it was busy. So a stall counts once excusedWithin more heartbeats have come without that news.
	excusedWithin = 3
	// A link also counts as lossy while even its fastest recent heartbeat takes longer than tooSlow. No two places on earth are that far apart.
	tooSlow = 500 * time.Millisecond
)

// roundTrips has the measurements of one link.
type roundTrips struct {
	recent   [16]time.Duration // a ring
	count    int
	late     bool      // the last one was
	stalls   [2]uint64 // a bit for each of the last 128 that began a stall, the newest first
	stalling bool
	lossy    bool // it is stalling, or too slow
}

// add takes a measurement. If one of the nodes was busy, a delay does not count against the link.
func (r *roundTrips) add(took time.Duration, busy bool) {
	const open = 1<<excusedWithin - 1
	r.stalls[1], r.stalls[0] = r.stalls[1]<<1|r.stalls[0]>>63, r.stalls[0]<<1
	late := r.count > 0 && took > slices.Min(r.known())+lateBy
	if busy {
		r.stalls[0] &^= open
	} else if late && !r.late {
		r.stalls[0] |= 1
	}
	r.recent[r.count%len(r.recent)], r.late = took, late
	r.count++
	if r.stalls[0] == 0 && bits.TrailingZeros64(r.stalls[1]) >= calmFor-64 {
		r.stalls[1], r.stalling = 0, false
	} else if bits.OnesCount64(r.stalls[0]&^open)+bits.OnesCount64(r.stalls[1]) >= lossyFrom {
		r.stalling = true
	}
	r.lossy = r.stalling || r.count >= len(r.recent) && slices.Min(r.known()) > tooSlow
}

func (r *roundTrips) known() []time.Duration { return r.recent[:min(r.count, len(r.recent))] }

// median returns 0 without a measurement.
func (r *roundTrips) median() time.Duration {
	if r.count == 0 {
		return 0
	}
	recent := r.recent
	sorted := recent[:len(r.known())]
	slices.Sort(sorted)
	return sorted[(len(sorted)-1)/2]
}

// A link is avoided once it has been broken for a while, and until it has been whole for much longer. So one that flaps stays avoided.
const (
	// avoidAfter is longer than nodes disagree about one that has died, or has just returned. Short breaks add up, and fade at 1/fadeRatio of that speed.
	avoidAfter = 4 * time.Second
	fadeRatio  = 4
	// Each break makes direct calls hang for seconds, however short it is. So once the breaks add up to waryAfter, calls stay on their relay for waryFor.
	// If the link works for waryAfter and then breaks again within that time, it is avoided at once.
	waryAfter, waryFor = time.Second, 20 * time.Second
	// When a node dies, a relay may vouch for it for maxDoubt longer. That must not count as the second break.
	maxDoubt = 400 * time.Millisecond
	// The time for which a link must be whole doubles if it is avoided again within relapseWithin.
	firstHealTime, maxHealTime = 30 * time.Second, 8 * time.Minute
	relapseWithin              = 10 * time.Minute
)

// A damper decides whether a link is avoided.
type damper struct {
	avoided   bool
	brokenFor time.Duration // lately, while it is not avoided
	doubt     time.Duration // for how long the present break has not counted, see maxDoubt
	wary      time.Duration // for how much longer calls are relayed, although it is not avoided
	healTime  time.Duration // 0 until it has been avoided
	since     time.Duration // its last break while it was avoided
}

func (d *damper) pass(elapsed time.Duration, broken bool) {
	d.since, d.wary = d.since+elapsed, max(d.wary-elapsed, 0)
	switch {
	case d.avoided && broken:
		d.since = 0
	case d.avoided:
		d.avoided = d.since < d.healTime
	case !broken:
		d.brokenFor, d.doubt = max(d.brokenFor-elapsed/fadeRatio, 0), 0
	case d.wary > 0 && d.doubt < maxDoubt:
		d.doubt += elapsed
	case d.brokenFor+elapsed < avoidAfter && (d.wary == 0 || d.wary > waryFor-waryAfter):
		if d.brokenFor += elapsed; d.brokenFor >= waryAfter {
			d.wary = waryFor
		}
	case d.healTime != 0 && d.since < d.healTime+relapseWithin:
		*d = damper{avoided: true, healTime: min(2*d.healTime, maxHealTime)}
	default:
		*d = damper{avoided: true, healTime: firstHealTime}
	}
}
