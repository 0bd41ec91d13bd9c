package sim

import (
	"time"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
)

// From firstRecordSeed up to firstLargeSeed, the groups are objects for which the nodes have no memory. So most
// replicas are records, and new followers begin as such. In a third of these runs, the nodes are upgraded from release
// 8.
const firstRecordSeed = 500_000_000_000

// recordMemory is less than one loaded member needs, and has room for a few dozen tails.
const recordMemory = 4 << 10

func hasRecords(seed uint64) bool { return seed >= firstRecordSeed && seed < firstLargeSeed }

// runsRelease5 reports whether a node knows only the rules of release 5.
func (p *Plan) runsRelease5() bool { return p.release5 > 0 && p.formerRules == 0 }

// mostlyRecords changes a plan for such a seed. Calls and faults are rare enough for groups to sleep in between.
func (p *Plan) mostlyRecords(allowed Faults) {
	p.Drawn |= p.Faults
	p.Faults |= (Sleep | Crash) & allowed
	p.memory, p.hot, p.pace = recordMemory, 0, max(p.pace, 3*time.Second)
	c := &p.config
	c.UnloadAfter, c.ElectionTimeout = time.Hour, max(c.ElectionTimeout, liveness.NodeTimeout)
	if p.Seed%4 != 0 { // a record that makes promises never votes
		p.Faults, c.LeaseDrift = p.Faults&^Lease, 0
	} else if p.Faults&Lease != 0 {
		c.LeaseDrift = c.ElectionTimeout / 5
	}
	upgrades := p.Seed/12%3 == 0
	p.formerRules = feature.Release8
	if p.Level == Groups {
		p.Faults |= Deploy & allowed
		p.Size.Nodes, p.Size.Groups, p.members = max(p.Size.Nodes, 3), 3, max(p.members, 3)
		p.think, p.Duration, c.SleepAfter = time.Second, 2*p.Duration, 100*time.Millisecond
		if upgrades {
			p.olderRulesFor = p.Duration / 4
			p.Faults &^= Change // only lost members are replaced, see placeElsewhere
		}
		return
	}
	p.think, p.leisure, c.SleepAfter = time.Second, time.Second, time.Second
	if !p.recovers && !p.objects() {
		p.bank, p.rooms = true, false
	}
	if p.bank && upgrades {
		p.rollsOut, p.release5, p.founders, p.lateJoiner = true, p.Size.Nodes, 0, 0
		p.Faults &^= Backup // the nodes that restore it would be the older ones
	}
}
