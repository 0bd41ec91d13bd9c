package model

import (
	"math/rand/v2"
	"slices"
	"time"
)

// congestionTime is how long a congested connection holds its bytes. A client leaves all three nodes well before that.
const congestionTime = 12 * time.Second

// addDelays congests the client's connections before up to three calls, in a fifth of the finished cases. The client
// repeats such a call on a new connection. Its first attempt arrives a few steps later, when the state has changed.
func (g *generator) addDelays(seed uint64, allowed Features) {
	if g.Rand = rand.New(rand.NewPCG(seed, 0x64656c617973)); seed%5 == 1 && !g.focused && !g.Compared {
		g.on |= allowed & Delays
	}
	if g.on&Delays == 0 {
		return
	}
	for at, left := 0, 3; at < len(g.Steps) && left > 0; at++ {
		if g.Steps[at].Do != call || !g.chance(40) {
			continue
		}
		arrival := min(at+2+g.IntN(4), len(g.Steps))
		g.Steps = slices.Insert(g.Steps, arrival, &Step{Do: wait, For: congestionTime}, &Step{Do: look})
		g.Steps = slices.Insert(g.Steps, at, &Step{Do: Congest})
		at, left = arrival+2, left-1
	}
}
