package diagnostics

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// Messages asks for the messages that have waited longest.
type Messages struct {
	Group string // their sender or receiver; empty: any
	Limit int
}

// MessagesHere answers rpc.OpMessages: those of the senders that this node leads.
func (in *Inspector) MessagesHere(r Messages) (v view.Messages) {
	now := in.Exec.Now()
	for _, t := range in.Courier.Troubles() {
		if t.Waiting == 0 || r.Group != "" && r.Group != t.Group && r.Group != t.Other {
			continue
		}
		if v.Total++; len(v.Oldest) < listLimit(r.Limit) {
			v.Oldest = append(v.Oldest, view.WaitingMessage{
				From: t.Group, To: t.Other, Operation: t.Operation, ID: strconv.FormatUint(t.Number, 10), Waiting: t.Waiting,
				Since: now.Add(-t.Since).UTC().Truncate(time.Millisecond), Error: firstLine(t.Error),
			})
		}
	}
	return v
}

func (in *Inspector) messages(ctx context.Context, c *catalog.Machine, about api.About) (view.Messages, error) {
	r := Messages{about.Group, listLimit(about.Limit)}
	v, answers := view.Messages{Oldest: []view.WaitingMessage{}}, make(answered)
	askAll(ctx, in, rpc.EncodeRequest(rpc.OpMessages, r), func() view.Messages { return in.MessagesHere(r) }, func(node ident.NodeID, there view.Messages, err error) {
		answers[node] = err == nil
		if err != nil {
			return
		}
		v.Total, v.Oldest = v.Total+there.Total, append(v.Oldest, there.Oldest...)
	})
	listed := make(map[[2]string]bool) // a former leader may not know yet that it is one
	v.Oldest = slices.DeleteFunc(v.Oldest, func(m view.WaitingMessage) bool {
		again := listed[[2]string{m.From, m.To}]
		if listed[[2]string{m.From, m.To}] = true; again {
			v.Total--
		}
		return again
	})
	v.Unanswered = answers.missing(c, "", "") // any group may have a message for the one that was asked about
	slices.SortFunc(v.Oldest, func(a, b view.WaitingMessage) int {
		return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To))
	})
	v.Oldest = v.Oldest[:min(len(v.Oldest), r.Limit)]
	return v, nil
}

// errandPatience is how long a message or a transaction may fail before that is a problem.
const errandPatience = 15 * time.Second

// errandProblems returns one problem for each group that others wait for.
func (in *Inspector) errandProblems(only string) (out []view.Problem) {
	if in.Courier == nil {
		return nil
	}
	named := make(map[string]bool)
	for _, t := range about(only, in.Courier.Troubles(), func(t coordinator.Trouble) string { return t.Group }) {
		if t.Since < errandPatience || len(out) == maxProblems {
			break
		}
		if t.Other == "" || named[t.Other] { // a group that cannot commit has a problem of its own
			continue
		}
		named[t.Other] = true
		p := view.Problem{
			Kind: "transaction_waiting", Thing: t.Group, Since: in.ago(t.Since), Command: "fleetctl group show " + quote.Shell(t.Other),
			Reason: fmt.Sprintf("a transaction waits for group %q: %s", t.Other, firstLine(t.Error)),
			Remedy: "make that group available again, and the transaction finishes automatically. Removing the group may leave the transaction half done",
		}
		if t.Waiting > 0 {
			p.Kind, p.Command = "message_waiting", "fleetctl message ls "+quote.Shell(t.Other)
			p.Reason = fmt.Sprintf("its message %s to group %q cannot be delivered, and %d wait in all: %s", t.Operation, t.Other, t.Waiting, firstLine(t.Error))
			p.Remedy = "add the receiver, or fix the cause: messages are retried every 5 s. To list them (the help of this command explains how to cancel them): " + p.Command
		}
		out = append(out, p)
	}
	return out
}
