package engine

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// lateCatalog knows that there are no global indexes, but only once it is read.
type lateCatalog struct {
	Indexes
	read atomic.Bool
}

func (c *lateCatalog) Policy(string, ident.GroupID) *globalindex.Policy {
	if !c.read.Load() {
		return nil
	}
	return globalindex.NewPolicy(globalindex.Version{}, nil)
}

// The caller's node repeats a call after ErrOverloaded. After ErrLocked, it would soon abort the transaction.
func TestTransactionsWaitUntilTheLeaderHasReadTheCatalog(t *testing.T) {
	inBubble(t, testTransactionsWaitUntilTheLeaderHasReadTheCatalog)
}

func testTransactionsWaitUntilTheLeaderHasReadTheCatalog(t *testing.T) {
	d := group.DefineObject("tally", func() *int { return new(int) })
	group.Command0(d, "step", func(n *int) (int, error) { *n++; return *n, nil })
	c, catalog := newCluster(t, 1, d), new(lateCatalog)
	c.stop(1)
	c.indexes = catalog
	c.start(1)
	c.add(g1, "tally", quick, 1)
	steps := typedef.Steps{{Group: "g7", Type: "tally", Body: behavingCommand("step").Body}}
	tried := slices.Clone(steps)
	tried[0].Role = typedef.Succeeded
	calls := []func() error{
		func() error {
			done, trial := make(chan error, 1), typedef.Trial{Mode: typedef.Try, Steps: tried}
			query := typedef.ReadQuery(trial.Query())
			c.host(1).Calls.Try(g1, query, t.Context().Err, nil, func(_ []byte, err error) { done <- err })
			return <-done
		},
		func() error {
			prepare := protocol.Prepare{Transaction: protocol.ID{1}, Coordinator: "other"}
			prepare.Steps = typedef.StepsFormat.Append(nil, steps)
			_, err := c.try(1, g1, Proposal{Request: true, Body: new(prepare.Request()).Encode()})
			return err
		},
	}
	c.leader(g1)
	for i, call := range calls {
		err := call()
		if !errors.Is(err, group.ErrOverloaded) || errors.Is(err, errortable.ErrLocked) ||
			!strings.Contains(err.Error(), "has not read the fleet's global indexes") {
			t.Errorf("call %d, before the catalog is read: %v", i, err)
		}
	}
	catalog.read.Store(true)
	for i, call := range calls {
		if err := call(); err != nil {
			t.Errorf("call %d, after the catalog is read: %v", i, err)
		}
	}
}
