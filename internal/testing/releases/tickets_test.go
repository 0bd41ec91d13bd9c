package releases

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

const (
	subscriberName  = "n4"
	ticketFleetName = "box-office"
	// onSubscriber is a ticket whose only replica is on the subscriber.
	onSubscriber = logPrefix + "on the subscriber"
)

func ticketFleet(t *testing.T, dir string) *testFleet {
	return &testFleet{t: t, dir: dir, types: ticketTypes(), name: ticketFleetName, subscribers: []string{subscriberName}}
}

// Objects exist exactly if a release has created them, effects hand over their results once, and answers stay dropped
// after their receipts. A subscriber serves from its directory, and the packed catalog is complete.
func TestDataOfTickets(t *testing.T) {
	t.Parallel()
	for _, r := range From(t, 7) {
		dir := filepath.Join(r.Dir, "tickets")
		text, err := os.ReadFile(filepath.Join(dir, "answers.json"))
		must(t, err)
		var a answers
		must(t, json.Unmarshal(text, &a))

		t.Run(r.Name+"/folders", func(t *testing.T) {
			slowUnlessNewest(t, r)
			t.Parallel()
			f := ticketFleet(t, Unpack(t, filepath.Join(dir, "folders.tar.gz")))
			f.checkFleetName(a.Killed.Add(time.Minute))
			f.checkSubscriberAlone(a.Killed.Add(time.Minute))
			f.start(a.Killed.Add(2 * time.Minute))
			f.checkTicketCatalog()
			f.check(a)
		})
		t.Run(r.Name+"/backups", func(t *testing.T) {
			integration.Only(t)
			t.Parallel()
			backup, err := os.Open(filepath.Join(Unpack(t, filepath.Join(dir, "backups.tar.gz")), "full.backup"))
			must(t, err)
			defer backup.Close()
			f := &testFleet{t: t, dir: t.TempDir(), types: ticketTypes(), restored: true}
			f.start(a.Killed.Add(time.Minute))
			_, err = f.nodes[0].Restore(t.Context(), backup, view.RestoreOptions{})
			must(t, err)
			f.check(a)
		})
	}
}

// checkFleetName checks that a directory still knows the name of its fleet.
func (f *testFleet) checkFleetName(now time.Time) {
	c := f.config(nodeNames[0])
	c.FleetName, c.Logger = "another", slog.New(slog.DiscardHandler)
	node, err := fleet.OpenWith(f.t.Context(), c, f.parts(c, ClockAt(now)))
	if err == nil {
		node.Close()
	}
	f.stop()
	if err == nil || !strings.Contains(err.Error(), ticketFleetName) {
		f.t.Fatalf("opening the directory with another fleet name: %v", err)
	}
}

// checkSubscriberAlone starts the subscriber without any other node, so all it knows comes from its directory.
func (f *testFleet) checkSubscriberAlone(now time.Time) {
	t := f.t
	defer f.stop()
	node := f.open(subscriberName, ClockAt(now))
	local := f.undoers[0].Router.Catalog
	if v := local.View(); !local.Subscribes() || v == nil || len(v.Nodes()) != len(nodeNames)+1 {
		t.Fatal("the subscriber has not read its head of the catalog")
	}
	if local.Indexes().Find(tickets.TypeName(), "number") == nil {
		t.Error("the subscriber has forgotten the unique index")
	}
	read := step{Group: onSubscriber, Type: tickets.TypeName(), Op: "read", Want: json.RawMessage(`{"Owner":"ann"}`)}
	await(t, func() error {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		return read.check(ctx, node)
	})
}

// checkTicketCatalog checks what the catalog has besides its groups.
func (f *testFleet) checkTicketCatalog() {
	await(f.t, func() error {
		local := f.undoers[0].Router.Catalog
		c := local.Current()
		if c == nil {
			return errors.New("the first node has no copy of the catalog")
		}
		subscribers := slices.DeleteFunc(slices.Clone(c.Nodes()), func(n catalog.Node) bool { return !n.Subscribes })
		renames := local.Indexes().Written(tickets.TypeName(), "number").Rows.Former
		return errors.Join(
			expect(len(subscribers) == 1 && subscribers[0].Name == subscriberName, "subscribers: %+v", subscribers),
			expect(c.Capacity() == catalog.MaxGroups, "the catalog is not packed, and takes %d groups", c.Capacity()),
			expect(c.Settings()[catalog.DefaultPartnersKey] == "6", "the fleet has no copysets: %v", c.Settings()),
			expect(renames["Place"] == "Number", "the catalog has the renames %v of the indexed rows", renames),
		)
	})
}
