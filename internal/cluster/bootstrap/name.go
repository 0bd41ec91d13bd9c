package bootstrap

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// nameKey is the key of the fleet's name. A node that was in the fleet before it had a name stores the name only when
// all nodes agree on it. Until then, a restart is enough to correct a typo.
const nameKey = "fleet-name"

// nameOf returns the name that most named nodes of a fleet were given. It is empty if there is none, or a tie.
func nameOf(members []gossip.Member, fleet ident.FleetID) (name string) {
	counts, most := make(map[string]int), 0
	for _, m := range members {
		if m.Fleet != fleet || m.FleetName == "" {
			continue
		}
		counts[m.FleetName]++
		if count := counts[m.FleetName]; count > most {
			name, most = m.FleetName, count
		} else if count == most {
			name = ""
		}
	}
	return name
}

// NameOfFleet returns the name of this node's fleet as a fresh node would see it, or "".
func (b *Bootstrap) NameOfFleet() string {
	fleet := b.Peers.Gossip.Self().Fleet
	if fleet == 0 {
		return ""
	}
	return nameOf(b.Peers.Gossip.Members(), fleet)
}

// OpenName fails if the data directory belongs to a fleet with another name than FleetName. Without a FleetName, it
// removes the stored name.
func (b *Bootstrap) OpenName() error {
	stored, err := b.Store.Get(nameKey)
	switch {
	case err != nil && !errors.Is(err, store.ErrNotFound):
		return fmt.Errorf("fleet: read the fleet's name: %w", err)
	case len(stored) == 0:
		return nil
	case string(stored) == b.FleetName:
		b.nameStored.Store(true)
		return nil
	case b.FleetName == "":
		b.Log.Warn("this node was started without its fleet's name (--fleet), and no longer checks it",
			"name", string(stored))
		if err := b.Store.Put(nameKey, []byte{}); err != nil {
			b.Log.Warn("the fleet's name could not be removed from the data directory", "error", err)
		}
		return nil
	}
	return fmt.Errorf("fleet: Config.FleetName is %q, but the data directory %s belongs to the fleet %q: "+
		"correct the name or the directory; "+
		"to rename the fleet, first start each node once without a name", b.FleetName, b.Folder, stored)
}

// storeAgreedName stores the fleet's name once all nodes of the catalog were given it.
func (b *Bootstrap) storeAgreedName(nodes []catalog.Node) {
	if b.FleetName == "" || b.nameStored.Load() || !b.Entered() || len(nodes) == 0 {
		return
	}
	differs := func(node catalog.Node) bool {
		m, _ := b.Peers.Gossip.Member(node.ID)
		return m.FleetName != b.FleetName
	}
	if !slices.ContainsFunc(nodes, differs) {
		b.storeName()
	}
}

// storeName stores FleetName, if there is one. After a failure, storeAgreedName tries again.
func (b *Bootstrap) storeName() {
	if b.FleetName == "" {
		return
	}
	if err := b.Store.Put(nameKey, []byte(b.FleetName)); err != nil {
		b.Log.Debug("the fleet's name could not be stored", "error", err)
		return
	}
	b.nameStored.Store(true)
}

// electorate identifies the fresh nodes that vote with each other: those with the same join list and fleet name.
// Without a name it is the ListID, which is what release 6 sends.
func electorate(m gossip.Meta) uint64 {
	if m.FleetName == "" {
		return m.List
	}
	return ListID([]string{strconv.FormatUint(m.List, 16) + " " + m.FleetName})
}
