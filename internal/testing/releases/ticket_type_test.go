package releases

import (
	"context"
	"errors"
	"strings"

	"github.com/raftfleet/raftfleet/group"
)

// This file is the program of a user whose objects must be created, and whose effects have results. The directories of
// release 7 and later have its states and commands, so only add to it.

type ticket struct {
	Owner  string
	Stamps []string // what effects have handed over
	Prints int
}

// A seat is a row of a ticket. Its field Number was once called Place.
type seat struct {
	ID     int
	Number string
}

var tickets, ticketMachines = defineTickets(), defineTicketMachines()

func ticketTypes() []group.Type { return []group.Type{tickets, ticketMachines} }

func defineTickets() *group.Definition[ticket] {
	d := group.DefineObject("ticket", func() *ticket { return new(ticket) }).OnDemand(group.OnDemand{}).Errors(errUser)
	group.Command(d, "open", func(t *ticket, owner string) (string, error) {
		if owner == "nobody" {
			return "", errUser
		}
		t.Owner = owner
		return owner, nil
	}).CreatesNew()
	group.Command0(d, "touch", func(t *ticket) (string, error) { return t.Owner, nil }).Creates()
	group.Command0WithMeta(d, "close", func(m group.Meta, t *ticket) (string, error) {
		group.End(m)
		return t.Owner, nil
	})
	seats := group.Table(d, "seats", func(s seat) int { return s.ID }).Renamed("Place", "Number")
	group.GlobalIndex(seats, "number", func(s seat) string { return s.Number }).Unique().Shards(1)
	group.CommandWithMeta(d, "book", func(m group.Meta, _ *ticket, s seat) (bool, error) {
		return true, seats.In(m).Insert(s)
	})
	defineTicketWork(d)
	return d
}

func defineTicketMachines() *group.Definition[ticket] {
	d := group.Define("ticket machine", func() *ticket { return new(ticket) })
	defineTicketWork(d)
	return d
}

// defineTicketWork adds what objects and state machines have in common.
func defineTicketWork(d *group.Definition[ticket]) {
	group.Query0(d, "read", func(t *ticket) (ticket, error) { return *t, nil })
	// The answer of print is large enough for a receipt and a cleanup entry.
	group.Command0(d, "print", func(t *ticket) (string, error) {
		t.Prints++
		return strings.Repeat("ticket ", 100), nil
	})
	stamped := group.Command(d, "stamped", func(t *ticket, stamp string) (group.None, error) {
		if Recording() != "" && strings.HasSuffix(stamp, "rejected") { // only in objects, whose leader alone decides
			return group.None{}, errors.New("the result stays pending for a later release")
		}
		t.Stamps = append(t.Stamps, stamp)
		return group.None{}, nil
	})
	stamp := group.Effect(d, "stamp", func(ctx context.Context, _ group.Caller, _ string, text string) error {
		if Recording() != "" && text == "running" {
			<-ctx.Done()
			return ctx.Err()
		}
		return stamped.Finish(group.NameOf(ctx) + ": " + text)
	})
	group.CommandWithMeta(d, "send", func(m group.Meta, _ *ticket, text string) (group.None, error) {
		return group.None{}, stamp.Do(m, "effect", text)
	})
}
