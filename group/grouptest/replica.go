package grouptest

import (
	"bytes"
	"fmt"
	"io"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// outcome is what an entry has led to on one replica.
type outcome struct {
	replica *rsm.State
	runs    []protocol.Run // of a state machine's commands and timers
	answers []rsm.Output   // of the items
	ends    []*rsm.State   // the last state of each group that has ended
	err     error          // why the replica could not go on
	after   *image
}

// Release implements rsm.Consumer.
func (o *outcome) Release(out *rsm.Output) {
	if out.Ran {
		o.runs = append(o.runs, out.Run)
	}
	if out.Last != nil {
		o.ends = append(o.ends, out.Last)
	}
	if out.Item >= 0 {
		o.answers = append(o.answers, rsm.Output{Answer: out.Answer, Refusal: out.Refusal})
	}
}

// image is a replica as a snapshot holds it.
type image struct {
	id          program.Identity
	index       uint64
	head, state []byte
}

func imageOf(r *rsm.State) (*image, error) {
	write, _, err := r.Capture(feature.Newest)
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	if err := write(&b); err != nil {
		return nil, err
	}
	return &image{r.Identity, r.Index, r.Head(), b.Bytes()}, nil
}

// restore returns a new replica with the state of an image.
func (i *image) restore() (*rsm.State, error) {
	r := new(rsm.State)
	r.Init(i.id, group.Config{}, 0, 0)
	return r, r.Restore(io.MultiReader(bytes.NewReader(i.head), bytes.NewReader(i.state)), i.index)
}

// size says how much work it is to copy an image.
func (i *image) size() int { return len(i.state) + 3*len(i.head) }

// outcomeAfter has a new replica with the state of an image apply an entry. A panic becomes an error.
func outcomeAfter(before *image, entry []byte) (o outcome) {
	defer func() {
		if p := recover(); p != nil {
			o.err = fmt.Errorf("panic: %v", p)
		}
	}()
	if o.replica, o.err = before.restore(); o.err != nil {
		return o
	}
	if state, ok := stateOf(o.replica.Machine()); ok {
		reorder(state)
	}
	if o.err = o.replica.Apply(before.index+1, entry, &o); o.err == nil {
		o.after, o.err = imageOf(o.replica)
	}
	return o
}
