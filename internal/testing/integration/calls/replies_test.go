package calls_test

import (
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// A helpDesk has one name whose tickets ask a desk. Their questions wait until the desk is added.
type helpDesk struct {
	*testing.T
	fleet *fleettest.Fleet
	node  *fleet.Node

	desks group.Type
	open  *group.Operation[[]string, string, group.None]
	leave *group.Operation0[[]string, group.None]
	show  *group.Operation0[[]string, []string]
}

func withHelpDesk(t *testing.T, test func(*helpDesk)) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		h := &helpDesk{T: t}
		desks := group.DefineObject("desk", func() *int { return new(int) })
		answer := group.Command(desks, "answer", func(_ *int, by string) (string, error) { return "for " + by, nil })
		d := group.DefineObject("ticket", func() *[]string { return new([]string) }).OnDemand(group.OnDemand{})
		d.KeepHistory(time.Hour)
		answered := group.Command(d, "answered", func(notes *[]string, r group.Reply[string, string]) (int, error) {
			*notes = append(*notes, r.Result)
			return 0, nil
		})
		h.open = group.CommandWithMeta(d, "open", func(m group.Meta, notes *[]string, by string) (group.None, error) {
			*notes = append(*notes, by)
			return group.None{}, group.Ask(m, answer, "desk", by, answered)
		})
		h.leave = group.Command0WithMeta(d, "leave", func(m group.Meta, _ *[]string) (group.None, error) {
			group.End(m)
			return group.None{}, nil
		})
		h.show = group.Query0(d, "show", func(notes *[]string) ([]string, error) { return *notes, nil })
		h.desks, h.fleet = desks, fleettest.Start(t, 3, d, desks)
		h.node = h.fleet.Node(0)
		test(h)
	})
}

func (h *helpDesk) opens(by string) {
	noErrors(h.T, errorIn(h.open.Call(h.Context(), h.node, "t", by)))
}
func (h *helpDesk) ends() { noErrors(h.T, errorIn(h.leave.Call(h.Context(), h.node, "t"))) }

// answers adds the desk, and checks the ticket's notes when all messages have arrived.
func (h *helpDesk) answers(want string) {
	h.Helper()
	noErrors(h.T, h.node.AddConsensusGroup(h.Context(), "desk", 3, h.desks))
	time.Sleep(2 * time.Minute)
	notes, err := h.show.Call(h.Context(), h.node, "t")
	if got := strings.Join(notes, ", "); err != nil || got != want {
		h.Errorf("the ticket has the notes %q, want %q: %v", got, want, err)
	}
}

func TestHazard482_AReplyMissesTheNextObject(t *testing.T) {
	withHelpDesk(t, func(h *helpDesk) {
		h.opens("ann")
		h.ends()
		h.opens("bob")
		h.answers("bob, for bob")
	})
}

func TestHazard482_AReplyReachesARevivedObject(t *testing.T) {
	withHelpDesk(t, func(h *helpDesk) {
		h.opens("ann")
		time.Sleep(time.Second)
		alive := h.fleet.Now()
		time.Sleep(time.Second)
		h.ends()
		h.opens("bob")
		if r := testbed.Rewind(h.T, h.node, view.RewindOptions{Type: "ticket", To: alive}); r.Failure != "" {
			h.Fatal(r.Failure)
		}
		h.answers("ann, for ann")
	})
}

// The restored object has another GroupID, and inherits from a group that has had further objects.
func TestHazard482_AReplyReachesARestoredObject(t *testing.T) {
	withHelpDesk(t, func(h *helpDesk) {
		h.opens("ann")
		file, _ := testbed.BackUp(h.T, h.node, view.BackupOptions{})
		noErrors(h.T, errorIn(h.node.CancelMessages(h.Context(), view.MessageFilter{From: "t", To: "desk"})))
		h.ends()
		time.Sleep(time.Minute)
		testbed.Restored(h.T, h.node, view.RestoreOptions{Selection: view.Selection{Names: []string{"t"}}}, file)
		h.answers("ann, for ann")
	})
}

// The restore takes the name back to a time before bob, whose question still waits.
func TestHazard482_AReplyMissesTheSuccessorOfARestoredObject(t *testing.T) {
	withHelpDesk(t, func(h *helpDesk) {
		noErrors(h.T, h.node.AddConsensusGroup(h.Context(), "desk", 3, h.desks))
		h.opens("ann")
		time.Sleep(time.Minute)
		file, _ := testbed.BackUp(h.T, h.node, view.BackupOptions{})
		noErrors(h.T, h.node.RemoveConsensusGroup(h.Context(), "desk"))
		h.ends()
		h.opens("bob")
		h.ends()
		time.Sleep(time.Minute)
		testbed.Restored(h.T, h.node, view.RestoreOptions{Selection: view.Selection{Names: []string{"t"}}}, file)
		h.ends()
		h.opens("cem")
		h.answers("cem, for cem")
	})
}
