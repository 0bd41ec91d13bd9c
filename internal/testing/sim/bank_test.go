package sim

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// Transactions, messages and keys hold while whole nodes fail, and in a fleet that restores a backup of that time.
func TestHazard233_ABankKeepsItsCoinsAndLetters(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	holdUntil(t, 2, []string{"calls of the bank", "letters", "banks restored", DirectVotes}, func(seed uint64) Plan {
		p := NewPlan(Fleets, 24*seed, AllFaults, Sound) // neither rooms nor lost catalogs
		p.Faults, p.pace, p.Duration, p.think = Backup|Crash|Delay|Partition|Transfer|Sleep, 2*time.Second, 20*time.Second, 100*time.Millisecond
		p.config.SleepAfter, p.config.UnloadAfter, p.bank = time.Second, time.Millisecond, true
		p.Limit(Size{Nodes: 3 + int(seed%2), Groups: 2, Clients: 1})
		return p
	})
}

// The same holds if half of the transfers and audits are transaction functions.
func TestABankWithTransactionFunctions(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	holdUntil(t, 4, []string{"calls of the bank", "letters"}, func(seed uint64) Plan {
		p := NewPlan(Fleets, 24*seed, AllFaults, Sound) // neither rooms nor lost catalogs
		p.Faults, p.pace, p.Duration, p.think = Backup|Crash|Pause|Delay|Partition|Transfer|Sleep, 2*time.Second, 15*time.Second, 100*time.Millisecond
		p.config.SleepAfter, p.config.UnloadAfter, p.bank, p.functions = time.Second, time.Millisecond, true, true
		p.Limit(Size{Nodes: 3, Groups: 2, Clients: 1})
		return p
	})
}

// Transactions and their keys hold while the nodes are upgraded from release 5, after which transfers are direct.
func TestABankIsUpgraded(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	holdUntil(t, 1, []string{"transfers repeated after the upgrade", DirectVotes}, func(seed uint64) Plan {
		p := NewPlan(Fleets, 24*seed, AllFaults, Sound) // neither rooms nor lost catalogs
		p.Faults, p.pace, p.Duration, p.think = Crash|Delay|Partition|Transfer, 6*time.Second, 25*time.Second, 100*time.Millisecond
		p.Limit(Size{Nodes: 3, Groups: 2, Clients: 1})
		p.bank, p.rollsOut, p.release5, p.founders, p.lateJoiner = true, true, p.Size.Nodes, 0, 0
		return p
	})
}
