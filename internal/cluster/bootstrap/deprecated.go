package bootstrap

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/raftfleet/raftfleet/gossip"
)

// With fleet.Config.Founders, the voters are not the nodes of the join list, but all fresh nodes that were given the same
// number, and a choice takes that many votes. The operator must see to it that the number is a majority of them.

// FoundersID replaces ListID if founders is not 0, so that these nodes vote only with each other.
func FoundersID(founders int) uint64 { return ListID([]string{"founders " + strconv.Itoa(founders)}) }

// founders returns the fresh nodes that were given the same Founders as this one, ordered by name.
func (b *Bootstrap) founders() *ListedNodes {
	own := b.Peers.Gossip.Self()
	l := &ListedNodes{Size: len(b.Join), Fresh: []gossip.Meta{own}, founders: b.Founders}
	for _, m := range b.Peers.Gossip.Members() {
		if m.Node != b.ID && m.Alive && m.Fleet == 0 && electorate(m.Meta) == electorate(own) {
			l.Fresh = append(l.Fresh, m.Meta)
		}
	}
	for _, s := range b.Peers.Gossip.Seeds() {
		if errors.Is(s.Err, gossip.ErrVersion) {
			l.other = append(l.other, s.Addr)
		}
	}
	slices.SortFunc(l.Fresh, func(a, b gossip.Meta) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Node, b.Node)) })
	l.Size = max(l.Size, len(l.Fresh), b.Founders)
	return l
}

// looksAround reports whether the node could create a fleet alone although it has join addresses. It must try them first.
func (b *Bootstrap) looksAround() bool { return b.Founders == 1 && len(b.Join) > 0 }

func (l *ListedNodes) missingFounders() error {
	return fmt.Errorf("%d fresh nodes with the same Founders see each other, it takes %d to create a fleet", len(l.Fresh), l.founders)
}

const foundersRemedy = "start more nodes with the same --founders, and check their join addresses and gossip keys"
