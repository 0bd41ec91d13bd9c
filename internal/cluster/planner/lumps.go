package planner

import "time"

// Small, unloaded groups move in batches. A batch costs about the same number of requests and syncs whatever its size, and each of its groups adds little.
// So these groups take no places. They begin in lumps that fill the batches, and the pace decides how many begin in a given time.

// InBatch is the size in View.Sizes of a group that can move in a batch.
const InBatch = 0

const (
	// A lump has at most lumpGroups. Its groups take each step together, and calls wait meanwhile.
	lumpGroups = 128
	// The rate is the number of groups that begin in lumpPause. It is lumpGroups when moves begin, and stays between leastRate and maxRate.
	lumpPause = 150 * time.Millisecond
	leastRate = 16
	maxRate   = 2048
	// While calls are fast, the rate grows by rateGrowth for each move that ends.
	rateGrowth = 0.125
	// A repair keeps a rate of lumpGroups until more than repairShare of the calls are slow, on average over about slowViews times View.Calls. The p99
	// is then about four times the usual one. It always keeps a quarter of that rate.
	repairShare = 0.125
	slowViews   = 10
)

// lumps decides when the groups begin that move in batches.
type lumps struct {
	rate   float64
	ended  int       // moves since the last View.Calls
	slow   float64   // the average part of the calls that were slow
	nextAt time.Time // when the next lump may begin
}

// due returns how many groups may begin now, given how many are moving. If those do not keep up with the rate, the next lump waits for them.
func (l *lumps) due(now time.Time, moving int, repairs bool) int {
	least := float64(leastRate)
	if excess := max(1, l.slow/repairShare); repairs {
		least = lumpGroups / min(4, excess*excess)
	}
	l.rate = min(max(l.rate, least), maxRate)
	if now.Before(l.nextAt) || moving > min(int(1.5*l.rate), maxPlaces-lumpGroups) {
		return 0
	}
	l.nextAt = now
	return min(int(l.rate), lumpGroups)
}

// begin puts off the next lump by the share of one group.
func (l *lumps) begin() { l.nextAt = l.nextAt.Add(time.Duration(float64(lumpPause) / l.rate)) }
