//go:build unix

package releases

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// TestRecordTickets writes the directory tickets of a release, see testdata/add-release.
func TestRecordTickets(t *testing.T) {
	recordInOneProcess(t, "tickets", recordTickets, checkTicketStorage)
}

// A ticketScript fills tickets, and notes their answers.
type ticketScript struct {
	*recorder
	fleet *testFleet
}

func recordTickets(t *testing.T, work string) *recorder {
	ctx, f := t.Context(), ticketFleet(t, filepath.Join(work, "folders"))
	f.subscribers = nil // the last node subscribes only if it joins when the catalog has its voters
	f.start(time.Now())
	r := &recorder{t: t, node: f.nodes[0], work: work, types: map[string]string{}, called: map[string]bool{}}
	await(t, func() error {
		s, err := r.node.Status(ctx)
		return errors.Join(err, expect(len(s.Catalog.Voters) == 3, "the catalog has the voters %v", s.Catalog.Voters))
	})
	must(t, f.open(subscriberName, scheduler.System).Activate(ctx, subscriberName))
	must(t, r.node.AwaitIndex(ctx, tickets.TypeName(), "number"))
	f.checkTicketCatalog()

	s := &ticketScript{r, f}
	s.fillTickets("db/")
	var unused []string
	for i := range 300 {
		unused = append(unused, fmt.Sprint(bulkPrefix, i))
	}
	_, err := r.node.AddConsensusGroups(ctx, slices.Values(unused), 3, tickets)
	must(t, err)
	must(t, r.node.Erase(ctx)) // it takes a snapshot of the catalog
	r.backup("full.backup", nil, func() {})

	s.fillTickets(logPrefix)
	r.add(onSubscriber, tickets.TypeName(), 1, fleet.WithPlacement(group.Placement{Require: on(subscriberName)}))
	r.call(onSubscriber, "open", `"ann"`)
	s.keeps(onSubscriber, ticket{Owner: "ann"})

	listing, err := list(ctx, r.node)
	must(t, err)
	r.Groups, r.Bulk, r.Limits = listing.Groups, listing.Bulk, listing.Limits
	f.checkTicketCatalog()
	return r
}

func (s *ticketScript) fillTickets(prefix string) {
	s.leaveCreations(prefix + "creation/")
	s.leaveRefusedPrepare(prefix + "prepare/")
	for _, typ := range []string{tickets.TypeName(), ticketMachines.TypeName()} {
		s.leaveEffects(prefix+typ+"/finish/", typ)
		s.leaveReceipts(prefix+typ+"/receipts/", typ)
	}
}

// place adds a group in the place that its name begins with.
func (s *ticketScript) place(name, typ string) string {
	place, _, _ := strings.Cut(name, "/")
	s.add(name, typ, 3, fleet.WithConfig(places[place+"/"]))
	return name
}

// create adds a group, and creates its object if it is one.
func (s *ticketScript) create(name, typ string) string {
	s.place(name, typ)
	if typ == tickets.TypeName() {
		s.call(name, "touch", ``)
	}
	return name
}

// keeps notes a state that a group has, and keeps.
func (s *ticketScript) keeps(name string, want ticket) {
	read := s.step(name, "read", ``, string(encode(want)))
	await(s.t, func() error { return read.check(s.t.Context(), s.node) })
	s.Reads, s.Later = append(s.Reads, read), append(s.Later, read)
}

// refused returns a step that the release refuses.
func (s *ticketScript) refused(name, op, arg, why string) step {
	refused := s.step(name, op, arg, ``)
	refused.Refused = why
	must(s.t, refused.check(s.t.Context(), s.node))
	return refused
}

func (s *ticketScript) leaveCreations(prefix string) {
	typ := tickets.TypeName()
	opened := s.place(prefix+"opened", typ)
	s.keyed(opened, "open", `"ann"`, "first") // its repetition gets the result, and not ErrExists
	s.keeps(opened, ticket{Owner: "ann"})
	booking := string(encode(seat{ID: 1, Number: prefix}))
	s.call(opened, "book", booking)

	blank := s.create(prefix+"blank", typ) // it exists, although its state is that of a new object
	s.keeps(blank, ticket{})
	s.always(s.refused(opened, "open", `"bob"`, "exists"), s.refused(blank, "open", `"bob"`, "exists"),
		s.refused(blank, "book", booking, "duplicate"))

	added, failed, ended := s.place(prefix+"added", typ), s.place(prefix+"failed", typ), prefix+"ended"+unlisted+"ticket"
	s.keyed(failed, "open", `"nobody"`, "first")
	s.create(ended, typ)
	s.keyed(ended, "close", ``, "last")
	for _, name := range []string{added, failed, ended} {
		s.Reads = append(s.Reads, s.refused(name, "read", ``, "not found"))
		s.Writes = append(s.Writes, s.refused(name, "print", ``, "not found"), s.step(name, "open", `"eve"`, `"eve"`))
		s.Later = append(s.Later, s.step(name, "read", ``, `{"Owner":"eve"}`))
	}
}

// leaveRefusedPrepare leaves a prepare of listed steps in the log of a state machine, which cannot take part.
func (s *ticketScript) leaveRefusedPrepare(prefix string) {
	t, ctx := s.t, s.t.Context()
	machine, object := s.create(prefix+"a", ticketMachines.TypeName()), s.create(prefix+"b", tickets.TypeName())
	s.call(machine, "print", ``)
	first, err := group.StepJSON(ctx, ticketMachines, machine, "print", nil)
	must(t, err)
	second, err := group.StepJSON(ctx, tickets, object, "print", nil)
	must(t, err)
	before, err := s.node.GroupStatus(ctx, machine)
	must(t, err)
	err = group.Transact(ctx, s.node, first, second)
	must(t, expect(errors.Is(err, group.ErrInvalidArgument), "a transaction with a state machine: %v", err))
	after, err := s.node.GroupStatus(ctx, machine)
	must(t, errors.Join(err, expect(after.Commit > before.Commit, "the prepare is not in the log of %s", machine)))
	s.keeps(machine, ticket{Prints: 1})
	s.keeps(object, ticket{})
}

// leaveEffects leaves effects that end with Finish: a finished one, a running one, and one whose result was rejected.
func (s *ticketScript) leaveEffects(prefix, typ string) {
	for _, stage := range []string{"done", "running", "rejected"} {
		if stage == "rejected" && typ != tickets.TypeName() { // a state machine only logs the error
			continue
		}
		name := s.create(prefix+stage, typ)
		s.call(name, "send", string(encode(stage)))
		want := ticket{Stamps: []string{name + ": " + stage}}
		if stage == "done" {
			s.keeps(name, want)
			continue
		}
		await(s.t, func() error {
			status, err := s.node.GroupStatus(s.t.Context(), name)
			p := status.Pending
			waits := p != nil && len(p.OldestEffects) == 1 && (stage == "running" || p.OldestEffects[0].Failures > 0)
			return errors.Join(err, expect(waits, "group %s waits for %+v", name, p))
		})
		s.always(awaited(s.step(name, "read", ``, string(encode(want)))))
	}
}

// receiptWait is longer than a leader waits for an entry that receipts can share.
const receiptWait = 15 * time.Second

// leaveReceipts gives two groups two large answers each, and sends a receipt for one of them, as a client does. One
// receipt shares the entry of a command, and the other gets a cleanup entry.
func (s *ticketScript) leaveReceipts(prefix, typ string) {
	t, router := s.t, s.fleet.undoers[0].Router
	for _, how := range []string{"shared", "cleanup"} {
		name := s.create(prefix+how, typ)
		s.call(name, "print", ``)
		status, err := s.node.GroupStatus(t.Context(), name)
		must(t, err)
		var ids [2]group.CommandID
		var prints [2]step
		for i := range prints {
			ids[i], _, err = router.NewID(status.GroupID, true)
			must(t, err)
			prints[i] = s.step(name, "print", ``, ``)
			prints[i].CommandID = ids[i].String()
			prints[i] = s.answered(prints[i])
		}
		kept, dropped := prints[0], prints[1]
		dropped.Want, dropped.Refused = nil, "answer dropped"
		leader := slices.IndexFunc(s.fleet.nodes, func(n *fleet.Node) bool { return n.Name() == status.Leader })
		router.SendReceipts(s.fleet.nodes[leader].ID(), status.GroupID, ids[1:])
		if how == "cleanup" {
			time.Sleep(receiptWait) // any call that asks would take the receipt along
		} else {
			time.Sleep(receiptWait / 5)
			s.call(name, "send", `"done"`)
		}
		must(t, errors.Join(dropped.check(t.Context(), s.node), kept.check(t.Context(), s.node)))
		s.Retries = append(s.Retries, dropped, kept)
		read := s.step(name, "read", ``, `{"Prints":3}`)
		s.Reads, s.Later = append(s.Reads, read), append(s.Later, read)
	}
}

// checkTicketStorage checks that the holders have a snapshot of the catalog, and the subscriber only its head.
func checkTicketStorage(t *testing.T, work string) {
	for _, node := range append(slices.Clone(nodeNames), subscriberName) {
		s, err := store.Open(filepath.Join(work, "folders", node), store.Options{})
		must(t, err)
		head, _ := s.Get("catalog-head")
		members, err := store.Members(s)
		must(t, errors.Join(err, s.Close()))
		var hosts, hasSnapshot bool
		for _, m := range members {
			if m.Key.Group.IsCatalog() {
				hosts, hasSnapshot = true, m.Snapshot.Index > 0
			}
		}
		subscribes := node == subscriberName
		if subscribes != (len(head) > 0) || hosts == subscribes || hosts != hasSnapshot {
			t.Errorf("node %s has a head of %d bytes; a copy of the catalog: %t; a snapshot of it: %t",
				node, len(head), hosts, hasSnapshot)
		}
	}
}
