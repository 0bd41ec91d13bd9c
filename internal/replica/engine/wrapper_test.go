package engine

import (
	"bytes"
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
)

// enveloped is a wrapper as release 2 allowed it: its commands have a prefix.
type enveloped struct{ group.Machine }

func (e enveloped) Apply(meta group.Meta, command []byte) ([]byte, error) {
	return e.Machine.Apply(meta, bytes.TrimPrefix(command, []byte("tenant:")))
}

type transparent struct{ group.Machine }

func (t transparent) Unwrap() group.Machine { return t.Machine }

func TestAWrapperMayHaveCommandsOfItsOwn(t *testing.T) {
	inBubble(t, testAWrapperMayHaveCommandsOfItsOwn)
}

func testAWrapperMayHaveCommandsOfItsOwn(t *testing.T) {
	c := newCluster(t, 1,
		group.RawType("enveloped", func() group.Machine { return enveloped{behaving.NewMachine()} }),
		group.RawType("transparent", func() group.Machine { return transparent{behaving.NewMachine()} }))
	c.add(g1, "enveloped", group.Config{}, 1)
	c.add(g1+1, "transparent", group.Config{}, 1)
	c.command(g1, behavingCommand("step"))
	c.command(g1+1, behavingCommand("step"))
	if rules := c.host(1).Versions.RulesOf(g1); rules < feature.Release3 {
		t.Fatalf("the rules are %d", rules)
	}
	proposed := make(chan error, 1)
	done := func(_ []byte, err error) { proposed <- err }
	own := Proposal{Body: append([]byte("tenant:"), behavingCommand("step").Body...)}
	for _, p := range []Proposal{own, behavingCommand("unknown"), own} {
		c.host(1).Calls.Propose(g1, p, done)
		if err := <-proposed; err != nil {
			t.Fatalf("%q: %v", p.Body, err)
		}
	}
	c.host(1).Calls.Propose(g1+1, behavingCommand("unknown"), done)
	if err := <-proposed; !errors.Is(err, group.ErrUnknownOperation) {
		t.Errorf("with Unwrap, an unknown command: %v", err)
	}
}
