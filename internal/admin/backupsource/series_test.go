package backupsource

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// A replica is a wallet without a node.
type replica struct {
	rsm.State
	answers []protocol.Answer
}

func (r *replica) Release(out *rsm.Output) {
	body, _ := protocol.DecodeResult(out.Answer)
	a, _ := protocol.DecodeAnswer(body)
	r.answers = append(r.answers, a)
}

// serve makes one entry of all requests.
func (r *replica) serve(t *testing.T, requests ...protocol.Request) []protocol.Answer {
	var items []protocol.Item
	for _, request := range requests {
		items = append(items, protocol.Item{Kind: protocol.ItemRequest, Body: protocol.TermsOf(nil, 0, 0).Item(request.Encode())})
	}
	e, err := r.Evaluate(r.Time+1, items, false)
	if must(t, err); e.Items != len(items) {
		t.Fatalf("the entry has %d of %d requests", e.Items, len(items))
	}
	must(t, r.Apply(r.Index+1, e.Entry, r))
	return r.answers[len(r.answers)-len(items):]
}

func (r *replica) snapshot(t *testing.T) io.Reader {
	write, _, err := r.Capture(feature.Newest)
	must(t, err)
	b := bytes.NewBuffer(r.Head())
	must(t, write(b))
	return b
}

// stepsRecorder keeps the steps of a transaction, and does not run them.
type stepsRecorder struct {
	group.Caller
	steps []byte
}

func (r *stepsRecorder) Command(_ context.Context, _ string, steps []byte, _ ...group.CallOption) ([]byte, error) {
	r.steps = steps
	return nil, errors.ErrUnsupported
}

func TestHazard63_ABackupShowsTheCommittedPrefixOfASeries(t *testing.T) {
	t.Parallel()
	n := fleettest.Start(t, 1, wallets).Node(0)
	replicas := map[string]*replica{"a": {}, "b": {}}
	for name, r := range replicas {
		_, err := add.Call(t.Context(), n, name, 0)
		must(t, err)
		r.Init(program.Identity{Group: 1, Name: name, Type: wallets, KnownRules: feature.Newest}, group.Config{}, 1, 0)
		r.Begin()
		r.Rules = feature.Newest
	}
	whole := backupOf(t, n)

	cents := []int{1, 2, 3, -1, 5, 6} // these are more than keptBookings, so later locks delete the rows of earlier ones
	var series []transaction.Direct
	var prepares []protocol.Request
	for i, amount := range cents {
		var recorder stepsRecorder
		if amount < 0 {
			_ = group.Transact(t.Context(), &recorder, give.On("a", "b"), add.On("b", 0))
		} else {
			_ = group.Transact(t.Context(), &recorder, add.On("a", amount), add.On("b", -amount))
		}
		d, _ := transaction.NewDirect(&protocol.DirectBegin{Steps: recorder.steps}, protocol.DirectID(uint64(i)), "b")
		series, prepares = append(series, d), append(prepares, d.Prepare("a", true, false))
	}
	for i, vote := range replicas["a"].serve(t, prepares...) {
		replicas["b"].serve(t, series[i].Voted([]transaction.Vote{{Name: "a", Token: vote.Number, Outcome: vote.Body}}, nil))
		s := open(t, rewrite(t, whole, func(*backup.Head) {}, func(w *backup.Writer, g backup.Group, _ io.Reader) {
			write(t, w, g, replicas[g.Name].snapshot(t))
		}))
		if got := checkWallets(t, s)["a"]; !slices.Equal(got, cents[:i+1]) {
			t.Errorf("after %d commits, the participant has the history %v", i+1, got)
		}
	}
}
