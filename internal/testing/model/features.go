package model

import (
	"fmt"
	"slices"
	"strings"
)

// Features are what a case can have.
type Features uint64

// The features. Each seed draws some of them, so that each has room to meet the others.
const (
	Ending Features = 1 << iota
	RemoveAfter
	Keys
	Timers
	Effects
	Messages
	Asks
	Transactions
	Watches
	Errors
	Refusals
	Limits   // MaxGroups, and few keys
	Aliasing // a map of the program in the state, and queries that change their state
	Results  // that are large, or have no JSON form
	Machines
	Added
	Hooks
	Together // calls at the same time
	Builds
	Restores
	Faults
	Moves     // and unloading, and other leaders
	Alone     // groups with one member
	LongWaits // until keys expire, unused groups end, and timers have failed

	// Only a target from WithTables has the following. It always has Tables.
	Tables
	Streams
	Consumers
	LargeTables
	Scans
	Edits // and imports

	Bursts   // of transactions
	Upgrades // from release 5, in a case with Bursts

	Functions // of group.Atomically

	Creation // by the commands that are declared for it
	Finishes // effects that end with a command
	Delays   // of a client's connections, so that attempts arrive after their calls have returned

	All       = LongWaits<<1 - 1
	AllTables = Tables | Streams | Consumers | LargeTables | Scans | Edits
	Named     = Delays<<1 - 1 // all that have a name
)

var featureNames = strings.Fields(`ending removeafter keys timers effects messages asks transactions watches errors refusals limits aliasing results
	machines added hooks together builds restores faults moves alone longwaits tables streams consumers largetables
	scans edits bursts upgrades functions creation finishes delays`)

// String lists the names, separated by commas.
func (f Features) String() string {
	var all []string
	for i, name := range featureNames {
		all = append(all, when(f&(1<<i) != 0, "%s", name))
	}
	return words(",", all...)
}

// Set reads what String returns. With Type, it makes Features a flag.
func (f *Features) Set(list string) error {
	*f = 0
	for name := range strings.SplitSeq(list, ",") {
		i := slices.Index(featureNames, name)
		if i < 0 {
			return fmt.Errorf("no feature is named %q: give some of %v", name, Named)
		}
		*f |= 1 << i
	}
	return nil
}

// Type names the value of the flag.
func (*Features) Type() string { return "list" }
