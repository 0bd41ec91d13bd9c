package bootstrap

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/placement"
)

// Nodes find each other again even if Config.Join is out of date or was never given: each node stores where it last
// heard the others, and the catalog has the gossip address of every node.

// AddressesKey is the key under which these addresses are stored, one per line.
const AddressesKey = "gossip-peers"

// ownAddressKey is the key of this node's last gossip address. It is stored only with FindsAddress.
const ownAddressKey = "gossip-self"

// LastAddress returns the address that the node had in an earlier process, or "".
func (b *Bootstrap) LastAddress() string {
	stored, _ := b.Store.Get(ownAddressKey) // without it, the node waits for DNS
	return string(stored)
}

// storeOwnAddress lets the node restart while DNS is down. It returns what is stored afterward.
func (b *Bootstrap) storeOwnAddress(stored string) string {
	if !b.FindsAddress {
		return stored
	}
	addr := b.Peers.Gossip.Addr()
	if _, err := netip.ParseAddrPort(addr); err != nil || addr == stored {
		return stored
	}
	if err := b.Store.Put(ownAddressKey, []byte(addr)); err != nil {
		b.Log.Warn("this node's address could not be stored, so it needs DNS to restart", "error", err)
	}
	return addr
}

const (
	// maxAddresses limits how many addresses are stored. One that answers is enough, and the node's copy of the catalog
	// has them all.
	maxAddresses = 256
	// addressesPause is how long changes are collected before they are handled together.
	addressesPause = 100 * time.Millisecond
	// addressesRecheck is how soon a decision that depends on the time is made again.
	addressesRecheck = 5 * time.Second
)

// KeepAddresses runs until ctx ends. It stores the addresses of the other nodes, and has gossip look for those that it
// does not hear. When this node's own addresses change, it tells the other nodes and the catalog.
func (b *Bootstrap) KeepAddresses(ctx context.Context) {
	stored, err := b.Store.Get(AddressesKey)
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		b.Log.Warn("the addresses at which other nodes were last heard cannot be read", "error", err)
	}
	known, restarted := strings.Fields(string(stored)), err == nil
	b.Peers.Gossip.Seek(known)
	members, own := make(roster), b.LastAddress()
	for addr := b.Peers.Gossip.Addr(); ; {
		heard, changed := b.Peers.Changed(), b.Catalog.Changed()
		c := b.Catalog.View()
		var nodes []catalog.Node
		if c != nil {
			nodes = c.Nodes()
		}
		b.Peers.Follow(nodes)
		b.storeAgreedName(nodes)
		// After a restart, the copy of the catalog goes through its past again, and lists nodes that have long been
		// forgotten.
		replays := restarted && !b.Entered() && b.Peers.JustStarted()
		if replays {
			nodes = nil
		}
		if len(nodes) == 0 {
			clear(members)
		}
		members.update(nodes, b.Peers.Gossip)
		var wait time.Duration
		if b.forgetDeparted(ctx, members) || replays {
			wait = addressesRecheck
		}
		if wanted := b.addresses(nodes, members, known, replays); !slices.Equal(wanted, known) {
			known = wanted
			b.Peers.Gossip.Seek(known)
			kept := strings.Join(known[:min(maxAddresses, len(known))], "\n")
			if kept != string(stored) {
				stored = []byte(kept)
				if err := b.Store.Put(AddressesKey, stored); err != nil {
					b.Log.Warn("the addresses of other nodes could not be kept: after a restart this node finds them only by its join addresses", "error", err)
				}
			}
		}
		if now := b.Peers.Gossip.Addr(); now != addr {
			addr = now
			if err := b.Advertise(); err != nil {
				b.Log.Warn("gossip was not told of this node's new addresses", "error", err)
			}
		}
		own = b.storeOwnAddress(own)
		b.tellAddresses(ctx, c)
		if b.Exec.Await(ctx, wait, heard, changed) != nil || !b.Exec.Sleep(ctx, addressesPause) {
			return
		}
	}
}

// addresses returns the current or last known gossip addresses of the other nodes. While this node's copy of the
// catalog may be out of date, it also returns those known before. Gossip sorts nodes by their random ids, so the first
// addresses are a random sample.
func (b *Bootstrap) addresses(nodes []catalog.Node, members roster, before []string, replays bool) []string {
	own := b.Peers.Gossip.Self().Fleet
	if own == 0 {
		return before
	}
	var addrs []string
	add := func(addr string) {
		if addr != "" && addr != b.Peers.Gossip.Addr() {
			addrs = append(addrs, addr)
		}
	}
	alone := true
	for _, m := range b.Peers.Gossip.Members() {
		if m.Node != b.ID && m.Fleet == own && !members.departed(m.Node) {
			add(m.Addr)
			alone = alone && !m.Alive
		}
	}
	for _, node := range nodes {
		if node.ID != b.ID && !node.Forgotten && !b.Peers.Hears(node.ID) {
			add(node.Gossip)
		}
	}
	if replays || alone && !b.hearsCatalog() {
		addrs = append(addrs, before...)
	}
	seen := make(map[string]bool, len(addrs))
	return slices.DeleteFunc(addrs, func(addr string) bool {
		again := seen[addr]
		seen[addr] = true
		return again
	})
}

// tellAddresses updates the addresses of this node in the catalog if they have changed. If that fails, it is tried
// again with the next change.
func (b *Bootstrap) tellAddresses(ctx context.Context, c catalog.View) {
	if c == nil {
		return
	}
	own, self := b.Peers.Gossip.Addr(), b.Peers.Gossip.Self()
	me, ok := c.Node(b.ID)
	if !ok || me.State != placement.Active || me.Gossip == own && me.Wire == self.Wire && me.Admin == self.Admin || !b.Entering.TryLock() {
		return // nothing has changed, or Activate registers the addresses
	}
	defer b.Entering.Unlock()
	ctx, cancel := b.Exec.WithTimeout(ctx, rpc.AskTimeout)
	defer cancel()
	if _, err := b.Router.Propose(ctx, &catalog.SetNodeAddr{ID: b.ID, Wire: self.Wire, Admin: self.Admin, Gossip: own}); err != nil {
		b.Log.Debug("the catalog was not told of this node's new addresses", "error", err)
	}
}
