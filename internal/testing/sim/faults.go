package sim

import (
	"fmt"
	"strings"
)

// Faults is a set of kinds of faults, and of what operators and programs do meanwhile.
type Faults uint64

// The kinds of faults. The comments of the functions that cause them say more.
const (
	Drop      Faults = 1 << iota // messages are lost
	Delay                        // messages take long
	Reorder                      // messages overtake each other
	Duplicate                    // messages arrive twice, soon or very late
	Partition                    // nodes are cut off from others, both ways
	OneWay                       // the same in one direction, and rings
	Drift                        // clocks run at different rates
	Jump                         // wall clocks jump
	Pause                        // a process stands still for a while
	Crash                        // a process ends at any moment; what it wrote stays
	Power                        // power fails at any input or output; any part of the unsynced writes is lost
	Flip                         // bits flip on the disks of a minority
	Failing                      // reads and writes fail
	Full                         // a disk is full for a while
	Stall                        // a sync takes long
	Wipe                         // a node loses its disk and comes back as another
	Change                       // members are added, removed and replaced; only groups
	Transfer                     // leaderships are transferred
	Compact                      // snapshots are taken often, while logs are short
	Sleep                        // groups sleep and wake
	Recreate                     // a group is removed and another gets its name
	Expire                       // sessions expire, and their commands are retried
	Lease                        // queries are answered on a lease
	Burst                        // load comes in bursts
	Huge                         // a peer sends numbers near 2^64

	// The others are for fleets.

	Lie       // gossip is late, flaps, and reports what is old or of another fleet
	Stop      // a process is stopped with a signal and started again
	Leave     // a node is away, perhaps until the fleet replaces its members
	Drain     // a node is drained, and activated again
	Forget    // an operator says that a node will not return, sometimes of one that does
	Archive   // groups are removed, with their state kept and restored
	Configure // groups get another configuration, another number of members, or other nodes
	Look      // somebody asks for the status of nodes and groups
	Balance   // moves are paused and resumed, limits change, and somebody asks about balance
	Cut       // the node that removes a group crashes at some step, or its caller gives up
	Move      // a node starts again with other addresses
	Hang      // hooks of programs continue after the leadership ended
	Copy      // somebody starts a copy of a node's folder, fresh or old
	SetBack   // the database or the log of a node is put back from an older copy
	Rot       // a snapshot is damaged
	Backup    // somebody makes backups, mostly since the last one. In the end, another fleet restores the newest

	// For both levels.

	Deploy // groups are objects, and nodes change between two builds

	Erase // somebody erases what was deleted; only fleets
	endOfFaults
)

var faultNames = [...]string{
	"drop", "delay", "reorder", "duplicate", "partition", "oneway", "drift", "jump", "pause", "crash", "power",
	"flip", "failing", "full", "stall", "wipe", "change", "transfer", "compact", "sleep", "recreate", "expire",
	"lease", "burst", "huge", "lie", "stop", "leave", "drain", "forget", "archive", "configure", "look", "balance", "cut",
	"move", "hang", "copy", "setback", "rot", "backup", "deploy", "erase",
}

// AllFaults is every kind.
const AllFaults = endOfFaults - 1

// Level says what a run simulates.
type Level uint8

// The levels.
const (
	Groups Level = iota // groups on bare engines; the run itself decides who their members are
	Fleets              // whole nodes, with catalog, planner and router
)

// Faults returns the kinds that the level has.
func (l Level) Faults() Faults {
	if l == Fleets {
		return AllFaults &^ Change
	}
	return (Lie - 1) | Deploy
}

// String lists the names, separated by commas.
func (f Faults) String() string {
	var names []string
	for i, name := range faultNames {
		if f&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	if names == nil {
		return "none"
	}
	return strings.Join(names, ",")
}

// ParseFaults reads what String returns, and "all".
func ParseFaults(s string) (Faults, error) {
	var f Faults
next:
	for name := range strings.SplitSeq(s, ",") {
		switch name = strings.TrimSpace(name); name {
		case "none", "":
			continue
		case "all":
			f |= AllFaults
			continue
		}
		for i, known := range faultNames {
			if known == name {
				f |= 1 << i
				continue next
			}
		}
		return 0, fmt.Errorf("sim: no fault is named %q: want some of %s", name, AllFaults)
	}
	return f, nil
}

// each calls do for every fault of the set.
func (f Faults) each(do func(Faults)) {
	for i := range faultNames {
		if one := Faults(1 << i); f&one != 0 {
			do(one)
		}
	}
}
