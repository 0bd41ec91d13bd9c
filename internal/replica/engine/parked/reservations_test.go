package parked

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// member is a coordinator with open transactions.
type member struct {
	Coordinator
	Group
	revisits, grants int
}

func (m *member) Revisit() { m.revisits++ }

// ask opens a transaction that wants a reservation.
func (m *member) ask() *Transaction {
	d := &Transaction{group: &m.Group, coordinator: m, size: 1}
	m.bytes++
	d.reserve(func() { m.grants++ })
	return d
}

func (m *member) expect(t *testing.T, grants int, reserved bool) {
	t.Helper()
	if m.grants != grants || m.Reserved() != reserved {
		t.Fatalf("%d grants, reserved %t; want %d, %t", m.grants, m.Reserved(), grants, reserved)
	}
}

func TestReservationsAndLocksTakeTurns(t *testing.T) {
	m := new(member)
	first, second := m.ask(), m.ask()
	m.expect(t, 0, true)
	m.Grant(true)
	m.expect(t, 2, true)

	third := m.ask()
	m.Grant(true) // else a stream of reservations would starve the lock
	first.Queued(1)
	m.expect(t, 2, true)
	second.close()
	m.expect(t, 2, false)

	m.Locking()
	m.expect(t, 2, true) // else a stream of locks would starve the reservations
	m.Grant(true)
	m.ask()
	m.Grant(false)
	m.expect(t, 4, true)
	if !first.AgainstOrder() || third.AgainstOrder() {
		t.Error("only an item that is queued with a reservation is against the order")
	}
}

func TestEachEndOfATransactionEndsItsReservation(t *testing.T) {
	for name, end := range map[string]func(*Transaction){
		"unreserved": (*Transaction).unreserve,
		"closed":     (*Transaction).close,
		"queued":     func(d *Transaction) { d.Queued(1); d.Proposed(protocol.RequestVoted) },
	} {
		t.Run(name, func(t *testing.T) {
			for grants := range 2 {
				m := &member{Group: Group{bytes: 1}} // another transaction stays open
				d := m.ask()
				if grants > 0 {
					m.Grant(false)
				}
				before := m.revisits
				end(d)
				d.close()
				d.unreserve()
				d.reserve(func() { t.Error("a closed transaction has a reservation") })
				if m.expect(t, grants, false); m.Wanted() || m.revisits == before {
					t.Errorf("wanted %t, %d revisits", m.Wanted(), m.revisits-before)
				}
			}
		})
	}
}
