package incarnation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// Config configures a Tracker. All fields are required.
type Config struct {
	Store  store.Store
	Synced func() uint64 // of the node's log, see wal.Log.Synced
	Value  func() uint64 // draws a random value, never zero
	Now    func() time.Time
	Logger *slog.Logger
	// Last are the last starts of this node that its log knows. They count if the store went back in time and lacks them.
	Last []ident.Start
	// Monotonic returns the time in nanoseconds. It never goes back.
	Monotonic func() int64

	// Registered returns the start of a node in the catalog, or zero.
	Registered func(ident.NodeID) ident.Start
	// Elsewhere looks for another process of a node: one that answers as the given start, but whose boot is not the
	// given one. It returns the address of that process, or "", or an error if it cannot tell yet. It may block until
	// ctx ends.
	Elsewhere func(ctx context.Context, node ident.NodeID, start ident.Start, boot uint64) (string, error)
	// Catalog returns the GroupID of the catalog that this node follows. Follow makes it follow the one that replaced it.
	Catalog func() ident.GroupID
	Follow  func(ident.GroupID) error
	// Refused is called for each refusal of this process by another node. It must not block.
	Refused func(by ident.NodeID, reason string)
}

// Tracker knows the starts of this node and the newest start of each other node. It implements
// wire.Starts. All methods may be called concurrently.
type Tracker struct {
	c     Config
	start ident.Start // this one
	past  []past      // all starts, this one last; never changed

	saving sync.Mutex // one save at a time; taken before mu

	mu       sync.Mutex
	peers    map[ident.NodeID]*peer
	changes  uint64 // of peers
	saved    uint64 // changes that are durable
	refusals map[ident.NodeID]Refusal
}

// Refusal is a process that was not accepted as its node.
type Refusal struct {
	Name   string
	Addr   string // where it was reached, or called from
	Reason string
	At     time.Time
	start  ident.Start
	since  int64 // monotonic: when it was refused first
}

// Open records another start of the node, durably. forget removes what is remembered of other nodes.
func Open(c Config, forget bool) (*Tracker, error) {
	t := &Tracker{c: c, refusals: make(map[ident.NodeID]Refusal)}
	all, err := loadHistory(c.Store)
	if err != nil {
		return nil, err
	}
	values, newest := make(map[uint64]uint64), uint64(0)
	for _, s := range c.Last {
		values[s.Number], newest = s.Value, max(newest, s.Number)
	}
	for uint64(len(all)) < newest {
		missed := past{value: values[uint64(len(all))+1], opened: c.Synced()} // earlier ones have no known value
		if all, err = begin(c.Store, all, missed); err != nil {
			return nil, err
		}
	}
	if forget {
		if err := c.Store.Put(peersKey, nil); err != nil {
			return nil, fmt.Errorf("forget what is remembered of other nodes: %w", err)
		}
	}
	if t.peers, err = loadPeers(c.Store); err != nil {
		return nil, err
	}
	t.past, err = begin(c.Store, all, past{value: c.Value(), opened: c.Synced()})
	if errors.Is(err, store.ErrFull) && len(all) > 0 {
		// A full disk must not prevent a start. The node continues as its last start, and
		// other nodes make sure that no other process of it answers.
		c.Logger.Warn("the disk is full: this start of the node has the same number as the last one", "error", err)
		t.past, err = all, nil
	}
	if err != nil {
		return nil, err
	}
	t.start = ident.Start{Number: uint64(len(t.past)), Value: t.past[len(t.past)-1].value}
	return t, nil
}

// Own implements wire.Starts.
func (t *Tracker) Own() (ident.Start, uint64) { return t.start, t.c.Synced() }

// Show implements wire.Starts.
func (t *Tracker) Show(number uint64) (value, ended uint64) {
	if number == 0 || number > uint64(len(t.past)) {
		return 0, 0
	}
	if number < uint64(len(t.past)) {
		ended = t.past[number].opened
	}
	return t.past[number-1].value, ended
}

// Catalog implements wire.Starts.
func (t *Tracker) Catalog() ident.GroupID { return t.c.Catalog() }

// Recall implements wire.Starts.
func (t *Tracker) Recall(node ident.NodeID) wire.Recall {
	registered := t.c.Registered(node)
	t.mu.Lock()
	defer t.mu.Unlock()
	known := t.known(node, registered)
	return wire.Recall{Number: known.start.Number, Synced: known.synced, Boot: known.boot, Count: known.count}
}

// known returns what is remembered of a node, updated with the start that is registered in the catalog. The caller
// holds t.mu.
func (t *Tracker) known(node ident.NodeID, registered ident.Start) peer {
	var known peer
	if p := t.peers[node]; p != nil {
		known = *p
	}
	switch {
	case registered.Number > known.start.Number:
		known.start, known.boot, known.count = registered, 0, 0
	case registered.Number == known.start.Number && registered != known.start:
		known = peer{start: registered} // another copy of the folder was here first
	}
	return known
}

// Judge implements wire.Starts.
func (t *Tracker) Judge(ctx context.Context, c wire.Claim) error {
	err := t.judge(ctx, &c)
	if err == nil && c.Catalog > t.c.Catalog() {
		err = t.c.Follow(c.Catalog)
	}
	if r := (*refusal)(nil); errors.As(err, &r) {
		t.note(&c, r)
	}
	return err
}

// finalAfter is how long a process is refused until the refusal is final, if the other start is not registered in the
// catalog. By then a living process has registered, or the catalog has no leader.
const finalAfter = 10 * time.Second

// note records a refusal. It makes it final if the process was first refused more than finalAfter ago.
func (t *Tracker) note(c *wire.Claim, r *refusal) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.peers[c.Node]; p != nil && slices.Contains(p.former, c.Start) {
		return // a previous process, which has ended or ends now
	}
	now := t.c.Monotonic()
	if known, ok := t.refusals[c.Node]; ok && known.start == c.Start {
		r.final = r.final || now-known.since > int64(finalAfter)
		return
	}
	t.record(c.Node, Refusal{Name: c.Name, Addr: c.Addr, Reason: r.text, start: c.Start})
}

// record keeps a refusal that begins now. The caller holds t.mu.
func (t *Tracker) record(node ident.NodeID, r Refusal) {
	if len(t.refusals) >= maxRefusals {
		clear(t.refusals)
	}
	r.At, r.since = t.c.Now(), t.c.Monotonic()
	t.refusals[node] = r
}

// maxRefusals is how many refusals are recorded.
const maxRefusals = 64

func (t *Tracker) judge(ctx context.Context, c *wire.Claim) error {
	registered := t.c.Registered(c.Node)
	t.mu.Lock()
	known := t.known(c.Node, registered)
	t.mu.Unlock()
	if err := known.judge(c, registered); err != nil {
		return err
	}
	if known.start.Number != 0 && (c.Start != known.start || known.boot != 0 && c.Boot != known.boot) {
		addr, err := t.c.Elsewhere(ctx, c.Node, known.start, c.Boot)
		if err != nil {
			return fmt.Errorf("try again: %w", err)
		}
		if addr != "" {
			return refuse("another process of its node answers at %s", addr)
		}
	}
	t.mu.Lock()
	now := t.known(c.Node, registered)
	if now.start != known.start && now.start != c.Start {
		t.mu.Unlock()
		if now.start.Number == c.Start.Number { // the other copy was accepted meanwhile
			return now.judge(c, registered)
		}
		return errAgain
	}
	p := t.peers[c.Node]
	if p == nil {
		if len(t.peers) >= maxPeers {
			t.mu.Unlock()
			return errTooMany
		}
		p = &peer{}
		t.peers[c.Node] = p
	}
	newer := p.start != c.Start
	if newer && p.start.Number == c.Start.Number {
		// This node had accepted the copy that the catalog has not registered. That process may end without another handshake.
		t.record(c.Node, Refusal{Name: cmp.Or(p.name, c.Name), Addr: cmp.Or(p.addr, "an unknown address"), Reason: fmt.Sprintf(sameNumber, p.start.Number), start: p.start})
	}
	if newer && p.start.Number != 0 {
		p.former = append(p.former[max(0, len(p.former)-maxFormer+1):], p.start)
	}
	if now.boot != c.Boot {
		now.count = 0 // of another process
	}
	p.start, p.boot, p.count = c.Start, c.Boot, max(now.count, c.Count)
	p.name, p.addr = c.Name, c.Addr
	if synced := max(now.synced, c.Synced); newer || synced > p.synced {
		p.synced = synced
		t.changes++
	}
	if r := t.refusals[c.Node]; r.start.Number < c.Start.Number {
		delete(t.refusals, c.Node)
	}
	if newer {
		p.change = t.changes
	}
	unsaved := t.saved < p.change // also if another connection of the process came first
	t.mu.Unlock()
	if unsaved {
		if err := t.Save(); err != nil {
			// Save is called again later. Other nodes must not wait for this disk.
			t.c.Logger.Warn("cannot save the start of another node yet", "peer", c.Node, "error", err)
		}
	}
	return nil
}

// Refused implements wire.Starts.
func (t *Tracker) Refused(by ident.NodeID, reason string) { t.c.Refused(by, reason) }

// Heard records how far the log of another process is synced.
func (t *Tracker) Heard(node ident.NodeID, boot, synced uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.peers[node]; p != nil && p.boot == boot && synced > p.synced && synced <= wire.MaxCount {
		p.synced = synced
		t.changes++
	}
}

// manyPeers is how many nodes are remembered without checking whether they still exist.
const manyPeers = 1024

// Keep forgets all nodes for which wanted returns false, if there are many.
func (t *Tracker) Keep(wanted func(ident.NodeID) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.peers) < manyPeers {
		return
	}
	for id := range t.peers {
		if !wanted(id) {
			delete(t.peers, id)
			t.changes++
		}
	}
}

// Save makes durable what is remembered of other nodes, if it has changed. Concurrent calls share a
// write.
func (t *Tracker) Save() error {
	t.mu.Lock()
	mine := t.changes
	t.mu.Unlock()
	t.saving.Lock()
	defer t.saving.Unlock()
	t.mu.Lock()
	if t.saved >= mine {
		t.mu.Unlock()
		return nil
	}
	now := t.changes
	value := make([]byte, 0, len(t.peers)*peerBytes)
	for _, id := range slices.Sorted(maps.Keys(t.peers)) {
		value = appendPeer(value, id, t.peers[id])
	}
	t.mu.Unlock()
	if err := t.c.Store.Put(peersKey, value); err != nil {
		return fmt.Errorf("save what is remembered of other nodes: %w", err)
	}
	t.mu.Lock()
	t.saved = now
	t.mu.Unlock()
	return nil
}

// Refusals returns the processes that were refused, by node. A refusal is removed when a later start of the node is
// accepted.
func (t *Tracker) Refusals() map[ident.NodeID]Refusal {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.refusals)
}
