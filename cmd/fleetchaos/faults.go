//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/daemon/localfleet"
	"github.com/raftfleet/raftfleet/internal/testing/vnet"
)

// fault is a kind of fault.
type fault struct {
	name string
	// alone is set if the fault concerns all nodes, or needs all others to be well. It is not combined with others.
	alone bool
	// plan chooses what fails. It returns a description, and a function that causes the fault, waits and repairs it.
	plan func(*step) (what string, do func(context.Context) error)
}

// step is one or two faults at the same time.
type step struct {
	run    *chaos
	random *rand.Rand
	faulty map[*localfleet.Node]bool // the nodes that are not expected to serve
	wipes  bool                      // a node loses its data
	spared int                       // how many of the first nodes must not be chosen
}

// node chooses a node that no other fault of the step concerns.
func (s *step) node() *localfleet.Node {
	for {
		n := s.run.nodes[s.spared+s.random.IntN(len(s.run.nodes)-s.spared)]
		if !s.faulty[n] {
			s.faulty[n] = true
			return n
		}
	}
}

// zone chooses all nodes of a zone.
func (s *step) zone() []*localfleet.Node {
	nodes := s.run.fleet.Zone(s.node().Zone)
	for _, n := range nodes {
		s.faulty[n] = true
	}
	return nodes
}

// other returns a node that can be asked about the fleet.
func (s *step) other() *localfleet.Node {
	for _, n := range s.run.nodes {
		if !s.faulty[n] {
			return n
		}
	}
	return s.run.nodes[0]
}

// between returns a random time.
func (s *step) between(least, most time.Duration) time.Duration {
	return (least + time.Duration(s.random.Int64N(int64(most-least)))).Round(time.Millisecond)
}

// network applies a rule for some time.
func (s *step) network(r rule, d time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		defer s.run.network.apply(r)()
		pause(ctx, d)
		return nil
	}
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// number returns the place of a node in the ring, and in the rules of the network.
func (s *step) number(n *localfleet.Node) int {
	for i, other := range s.run.nodes {
		if n == other {
			return i
		}
	}
	return -1
}

func names(nodes []*localfleet.Node) (text string) {
	for _, n := range nodes {
		text += " " + n.Name
	}
	return text[1:]
}

// restart starts nodes that were stopped.
func restart(ctx context.Context, nodes []*localfleet.Node) error {
	for _, n := range nodes {
		if err := n.Start(); err != nil {
			return err
		}
	}
	for _, n := range nodes {
		if err := n.AwaitActive(ctx); err != nil {
			return err
		}
	}
	return nil
}

func kill(nodes []*localfleet.Node, d time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		for _, n := range nodes {
			n.Kill()
		}
		pause(ctx, d)
		return restart(ctx, nodes)
	}
}

// disturbFor disturbs the clock or disk of a node for some time.
func disturbFor(n *localfleet.Node, how disturbance, d time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := disturb(n.Dir, how); err != nil {
			return err
		}
		pause(ctx, d)
		return disturb(n.Dir, disturbance{})
	}
}

func faultNames() (names []string) {
	for _, f := range faults {
		names = append(names, f.name)
	}
	return names
}

var faults = []fault{
	{name: "kill", plan: func(s *step) (string, func(context.Context) error) {
		n, d := s.node(), s.between(0, 4*time.Second)
		return fmt.Sprintf("kill %s for %s", n.Name, d), kill([]*localfleet.Node{n}, d)
	}},
	{name: "kill-zone", plan: func(s *step) (string, func(context.Context) error) {
		nodes, d := s.zone(), s.between(0, 4*time.Second)
		return fmt.Sprintf("kill %s for %s", names(nodes), d), kill(nodes, d)
	}},
	{name: "kill-all", alone: true, plan: func(s *step) (string, func(context.Context) error) {
		for _, n := range s.run.nodes {
			s.faulty[n] = true
		}
		return "kill all nodes", kill(s.run.nodes, 0)
	}},
	{name: "stop", plan: func(s *step) (string, func(context.Context) error) {
		n := s.node()
		return fmt.Sprintf("stop %s with SIGTERM", n.Name), func(ctx context.Context) error {
			if err := n.Stop(ctx); err != nil {
				return err
			}
			return restart(ctx, []*localfleet.Node{n})
		}
	}},
	{name: "freeze", plan: func(s *step) (string, func(context.Context) error) {
		n, d := s.node(), s.between(500*time.Millisecond, 6*time.Second)
		return fmt.Sprintf("freeze %s for %s", n.Name, d), func(ctx context.Context) error {
			if err := n.Pause(); err != nil {
				return err
			}
			pause(ctx, d)
			return n.Continue()
		}
	}},
	{name: "isolate", plan: func(s *step) (string, func(context.Context) error) {
		n, d := s.node(), s.between(time.Second, 6*time.Second)
		i := s.number(n)
		return fmt.Sprintf("cut off %s for %s", n.Name, d), s.network(cut(func(from, to int) bool { return (from == i) == (to == i) }), d)
	}},
	{name: "split", plan: func(s *step) (string, func(context.Context) error) {
		nodes, d := s.zone(), s.between(time.Second, 6*time.Second)
		zone := nodes[0].Zone
		return fmt.Sprintf("cut off zone %s for %s", zone, d), s.network(cut(func(from, to int) bool {
			return (s.run.nodes[from].Zone == zone) == (s.run.nodes[to].Zone == zone)
		}), d)
	}},
	{name: "one-way", plan: func(s *step) (string, func(context.Context) error) {
		n, d := s.node(), s.between(time.Second, 6*time.Second)
		i := s.number(n)
		if s.random.IntN(2) == 0 {
			return fmt.Sprintf("%s receives nothing for %s", n.Name, d), s.network(cut(func(_, to int) bool { return to != i }), d)
		}
		return fmt.Sprintf("nothing that %s sends arrives for %s", n.Name, d), s.network(cut(func(from, _ int) bool { return from != i }), d)
	}},
	{name: "ring", alone: true, plan: func(s *step) (string, func(context.Context) error) {
		d := s.between(time.Second, 6*time.Second)
		return fmt.Sprintf("each node reaches only two others for %s", d), s.network(cut(ring), d)
	}},
	{name: "bridge", alone: true, plan: func(s *step) (string, func(context.Context) error) {
		d, middle := s.between(time.Second, 6*time.Second), s.random.IntN(nodeCount)
		return fmt.Sprintf("only %s reaches all nodes for %s", s.run.nodes[middle].Name, d), s.network(cut(bridge(middle)), d)
	}},
	{name: "link", alone: true, plan: planLink},
	{name: "gossip", alone: true, plan: func(s *step) (string, func(context.Context) error) {
		d := s.between(2*time.Second, 10*time.Second)
		return fmt.Sprintf("no gossip for %s", d), s.network(func(_, _ int, p vnet.Packet) (bool, time.Duration) { return isGossip(p), 0 }, d)
	}},
	{name: "data", plan: func(s *step) (string, func(context.Context) error) {
		n, d := s.node(), s.between(time.Second, 6*time.Second)
		i := s.number(n)
		return fmt.Sprintf("%s can only gossip for %s", n.Name, d), s.network(func(from, to int, p vnet.Packet) (bool, time.Duration) {
			return (from == i || to == i) && !isGossip(p), 0
		}, d)
	}},
	{name: "loss", alone: true, plan: func(s *step) (string, func(context.Context) error) {
		d, share := s.between(2*time.Second, 6*time.Second), 0.01+0.14*s.random.Float64()
		return fmt.Sprintf("lose %.0f %% of all packets for %s", 100*share, d), s.network(func(_, _ int, _ vnet.Packet) (bool, time.Duration) {
			return rand.Float64() < share, 0
		}, d)
	}},
	{name: "delay", plan: func(s *step) (string, func(context.Context) error) {
		n, d, late := s.node(), s.between(2*time.Second, 6*time.Second), s.between(10*time.Millisecond, 300*time.Millisecond)
		i := s.number(n)
		return fmt.Sprintf("delay the packets of %s by %s for %s", n.Name, late, d), s.network(func(from, to int, _ vnet.Packet) (bool, time.Duration) {
			if from == i || to == i {
				return false, late
			}
			return false, 0
		}, d)
	}},
	{name: "slow-disk", plan: func(s *step) (string, func(context.Context) error) {
		n, d, sync := s.node(), s.between(2*time.Second, 8*time.Second), s.between(20*time.Millisecond, 500*time.Millisecond)
		return fmt.Sprintf("each sync of %s takes %s for %s", n.Name, sync, d), disturbFor(n, disturbance{SyncMillis: sync.Milliseconds()}, d)
	}},
	{name: "hanging-disk", plan: func(s *step) (string, func(context.Context) error) {
		n, d := s.node(), s.between(time.Second, 8*time.Second)
		return fmt.Sprintf("the disk of %s hangs for %s", n.Name, d), disturbFor(n, disturbance{SyncMillis: time.Hour.Milliseconds()}, d)
	}},
	{name: "full-disk", plan: func(s *step) (string, func(context.Context) error) {
		n, d := s.node(), s.between(4*time.Second, 12*time.Second)
		return fmt.Sprintf("the disk of %s is full for %s", n.Name, d), func(ctx context.Context) error {
			ballast := filepath.Join(n.Dir, "ballast")
			if err := fill(ballast); err != nil {
				return err
			}
			pause(ctx, d)
			return os.Remove(ballast)
		}
	}},
	{name: "clock", plan: func(s *step) (string, func(context.Context) error) {
		n, d := s.node(), s.between(time.Second, 6*time.Second)
		wrong := time.Duration(1+s.random.Int64N(60)) * []time.Duration{time.Second, time.Minute, time.Hour, 24 * time.Hour}[s.random.IntN(4)]
		if s.random.IntN(2) == 0 {
			wrong = -wrong
		}
		return fmt.Sprintf("the clock of %s is wrong by %s for %s", n.Name, wrong, d), disturbFor(n, disturbance{ClockSeconds: int64(wrong / time.Second)}, d)
	}},
	{name: "wipe", plan: func(s *step) (string, func(context.Context) error) {
		n := s.node()
		s.wipes = true
		return fmt.Sprintf("delete the data of %s", n.Name), func(ctx context.Context) error {
			if err := s.run.awaitSpare(ctx, n); err != nil {
				return err
			}
			n.Kill()
			if err := n.Wipe(); err != nil {
				return err
			}
			return restart(ctx, []*localfleet.Node{n})
		}
	}},
	{name: "drain", plan: func(s *step) (string, func(context.Context) error) {
		n, d := s.node(), s.between(0, 3*time.Second)
		return fmt.Sprintf("drain %s, and make it active after %s", n.Name, d), func(ctx context.Context) error {
			id := ""
			err := insist(ctx, func() (err error) {
				if id, err = s.run.idOf(ctx, n); err == nil {
					err = httpapi.Drain.Send(ctx, s.other().Client(), id, httpapi.NothingBody{})
				}
				return err
			})
			if err != nil {
				return err
			}
			pause(ctx, d)
			return insist(ctx, func() error { return httpapi.Undrain.Send(ctx, n.Client(), id, httpapi.NothingBody{}) })
		}
	}},
	{name: "remove", plan: func(s *step) (string, func(context.Context) error) {
		g := s.run.watched[s.random.IntN(len(s.run.watched))]
		return fmt.Sprintf("remove group %s, keep its state, and add it again", g.group), func(ctx context.Context) error {
			g.excuse()
			return s.run.readd(ctx, g.group, s.other().Client())
		}
	}},
	{name: "setback", alone: true, plan: planSetBack},
	{name: "flip", alone: true, plan: planFile("flip a bit in a file", flipBit)},
	{name: "lose-file", alone: true, plan: planFile("delete a file", loseFile)},
	{name: "backup", plan: planBackup},
	{name: "deploy", plan: planDeploy},
	{name: "scale", plan: func(s *step) (string, func(context.Context) error) {
		busy, rests := s.run.watched[s.random.IntN(len(s.run.watched))], s.run.resting[s.random.IntN(len(s.run.resting))]
		size, d := []int{1, 2, 4, 5}[s.random.IntN(4)], s.between(time.Second, 5*time.Second)
		return fmt.Sprintf("give %s and %s %d members for %s", busy.group, rests.group, size, d), func(ctx context.Context) error {
			if s.wipes {
				size = max(size, replicas+1) // fewer would not survive it
			}
			if size < replicas && len(s.faulty) > 0 {
				busy.excuse()
			}
			scale := func(size int) error {
				return insist(ctx, func() error {
					return httpapi.ChangeGroups.Send(ctx, s.other().Client(), "", httpapi.ChangeGroupsBody{Groups: []string{busy.group, rests.group}, Replicas: size})
				})
			}
			if err := scale(size); err != nil {
				return err
			}
			pause(ctx, d)
			return scale(replicas)
		}
	}},
}

// fill writes a file until the volume is full.
func fill(name string) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err = io.Copy(f, io.LimitReader(zeros{}, volumeBytes)); !errors.Is(err, syscall.ENOSPC) {
		return fmt.Errorf("fill the volume of %s: %w", name, err)
	}
	return nil
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) { clear(b); return len(b), nil }
