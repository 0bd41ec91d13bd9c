// Package links knows the network between this node and each of its peers: the round-trip time, whether the link works, and which third node reaches a
// peer if it does not. All of that comes from the heartbeats. The package has no clock or network. Times are monotonic and in ns.
//
// A link is broken if it is silent or lossy while a third node has good links to both of its ends. A peer that nobody reaches is down, and none of this
// package's business.
//
//	table.go   the Table, which hears and makes reports
//	view.go    what others read of it
//	report.go  what a heartbeat says about links
//	timing.go  round trips and loss; when a link is avoided
package links

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// A Table is safe for concurrent use.
type Table struct {
	here ident.NodeID
	view atomics.Pointer[View]

	mu       sync.Mutex
	peers    map[ident.NodeID]*peer
	troubles []trouble // of the last Check, for all reports
	checked  int64
	busyAt   int64 // when this process was last late
}

// A peer has the state of one link.
type peer struct {
	boot     uint64
	last     report // zero until one has come
	lastAt   int64
	says     flags // what last says about this link
	busyAt   int64 // when its process was last late
	silent   bool
	badSince int64 // 0 while the link is good
	flaps    bool  // its last break began soon after the one before, while it was avoided
	badAt    int64 // when it was last bad
	mutualAt int64 // when both ends last heard each other
	trips    roundTrips
	damper
}

// New returns the table of a node.
func New(here ident.NodeID) *Table {
	t := &Table{here: here, peers: make(map[ident.NodeID]*peer)}
	atomics.Store(&t.view, new(View))
	return t
}

// View returns what the last Check has found. It takes no lock.
func (t *Table) View() *View { return atomics.Load(&t.view) }

const (
	// A process that sends two heartbeats more than lateBeat apart has been waiting for a CPU. That excuses late heartbeats for busyFor.
	lateBeat = 250 * time.Millisecond
	busyFor  = 2 * time.Second
	// A lossy link is often silent for a moment. It counts as lossy until the silence has lasted for maxLossyGap.
	maxLossyGap = 4 * time.Second
	// A peer that no longer shares a group with this node may still answer, but sends no reports. Its last one counts for reportLasts.
	// What that report says about who hears whom counts only for hearingLasts, which must be far below avoidAfter.
	reportLasts, hearingLasts = 5 * time.Second, time.Second
	// steadyAfter is longer than gossip needs to find a node again.
	steadyAfter = 20 * time.Second
	// maxRoundTrip leaves out what has waited in a connection during an outage.
	maxRoundTrip = 5 * time.Second
)

func stamp(now int64) uint32 { return max(1, uint32(now/int64(time.Microsecond))) }

func micros(n uint32) time.Duration { return time.Duration(n) * time.Microsecond }

// NoteBusy says that this process has waited for a CPU, which excuses late heartbeats at both ends of its links. Call it before Check, with the same time.
func (t *Table) NoteBusy(now int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.busyAt = now
}

// AppendReport appends the report for a peer to a heartbeat.
func (t *Table) AppendReport(b []byte, to ident.NodeID, now int64) []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := report{sent: stamp(now), busy: t.busyAt >= t.checked, troubles: t.troubles}
	if p := t.peers[to]; p != nil && p.last.sent != 0 && !p.silent {
		r.echo, r.held = p.last.sent, stamp(now)-stamp(p.lastAt)
		for _, theirs := range p.last.troubles {
			if other := t.peers[theirs.node]; other != nil && t.isGood(other) {
				r.reaches = append(r.reaches, theirs.node)
			}
		}
	}
	return r.append(b)
}

// Receive takes the report in a heartbeat of a process. It may be empty.
func (t *Table) Receive(from ident.NodeID, boot uint64, b []byte, now int64) {
	r, ok := readReport(b)
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[from]
	if p == nil {
		return
	}
	if p.boot != boot {
		*p = peer{boot: boot, silent: p.silent} // the silence of a restart says nothing about the link
	}
	if !ok {
		return
	}
	if r.busy || p.last.sent != 0 && micros(r.sent-p.last.sent) > lateBeat {
		p.busyAt = now
	}
	if took := micros(stamp(now) - r.echo - r.held); r.echo != 0 && took < maxRoundTrip {
		busy := now-max(p.busyAt, t.busyAt) < int64(busyFor) || now-t.checked > int64(lateBeat)
		p.trips.add(max(took, time.Microsecond), busy)
	}
	p.last, p.lastAt, p.says = r, now, r.about(t.here)
}

// expireReport forgets the parts of a peer's last report that are too old.
func (p *peer) expireReport(now int64) {
	switch age := time.Duration(now - p.lastAt); {
	case age > reportLasts:
		p.last, p.says, p.trips = report{}, 0, roundTrips{}
	case age > hearingLasts:
		p.last.reaches, p.says = nil, p.says&^silent
	}
}

// isBad reports whether a link fails now, in either direction.
func (t *Table) isBad(p *peer) bool {
	return p.silent || p.trips.lossy || p.says&(silent|lossy) != 0
}

// isGood reports whether a link can carry the calls of others. One that is still avoided does, if no better one exists.
func (t *Table) isGood(p *peer) bool { return p.last.sent != 0 && !t.isBad(p) }

// Check judges the links, and publishes a View. Call it before each round of heartbeats, with all peers and the silent ones in ascending order.
func (t *Table) Check(now int64, all, down []ident.NodeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	elapsed := time.Duration(now - t.checked)
	if t.checked = now; elapsed > lateBeat {
		t.busyAt, elapsed = now, lateBeat
	}
	maps.DeleteFunc(t.peers, func(node ident.NodeID, _ *peer) bool { return !contains(all, node) })
	for _, node := range all {
		p := t.peers[node]
		if p == nil {
			p = new(peer)
			t.peers[node] = p
		}
		if p.silent = contains(down, node); !p.silent {
			p.expireReport(now)
		}
		if !t.isBad(p) {
			p.badSince = 0
		} else if p.badSince == 0 {
			p.badSince, p.flaps = now, p.avoided && now-p.badAt < int64(steadyAfter)
		}
	}
	relays := t.relays(all)
	v := &View{links: make([]Link, len(all))}
	t.troubles = nil
	for i, node := range all {
		p := t.peers[node]
		bad := t.isBad(p)
		if !p.silent && p.says&silent == 0 {
			p.mutualAt = now
		}
		if p.silent && len(relays[node]) == 0 && now-p.badSince > int64(waryAfter) {
			p.wary = 0 // the peer is down. If another node hears it first when it returns, that is no second break
		}
		justHeard := func(relay ident.NodeID) bool { return now-t.peers[relay].lastAt < int64(maxDoubt) }
		p.pass(elapsed, bad && slices.ContainsFunc(relays[node], justHeard))
		v.links[i] = Link{Node: node, Boot: p.boot, RoundTrip: p.trips.median(), Silent: p.silent, Unheard: !p.silent && p.says&silent != 0,
			Lossy: now-p.mutualAt < int64(maxLossyGap) && (p.trips.lossy || p.says&lossy != 0), Avoided: p.avoided}
		if bad {
			p.badAt, v.links[i].BadFor = now, time.Duration(now-p.badSince)
		}
		v.links[i].Steady = now-p.badAt >= int64(steadyAfter)
		v.links[i].Flaps = p.flaps && p.avoided && !v.links[i].Steady
		relayed := bad || p.avoided || p.wary > 0
		if relayed {
			v.links[i].Relay = t.nearest(relays[node], node)
		}
		if is := flagIf(p.silent, silent) | flagIf(p.trips.lossy, lossy) | flagIf(p.avoided, avoided); is != 0 || relayed {
			t.troubles = append(t.troubles, trouble{node, is})
		}
		if !p.silent {
			v.note(node, p.last.troubles)
		}
	}
	slices.SortStableFunc(t.troubles, func(a, b trouble) int { return int(b.is&avoided) - int(a.is&avoided) }) // a report may not have room for all
	v.note(t.here, t.troubles)
	v.sort()
	v.outlier = t.isOutlier(v.links)
	atomics.Store(&t.view, v)
}

func (t *Table) isOutlier(links []Link) bool {
	own, heard, better := 0, 0, 0
	for _, l := range links {
		if l.Lossy {
			own++
		}
		if l.Lossy || !l.Silent {
			heard++
		}
	}
	if own < 2 || 2*own <= heard { // a single link has two ends
		return false
	}
	for _, l := range links {
		if l.Lossy && t.peers[l.Node].last.count(lossy) < own {
			better++
		}
	}
	return 2*better > own
}

func contains(sorted []ident.NodeID, node ident.NodeID) bool {
	_, found := slices.BinarySearch(sorted, node)
	return found
}

func flagIf(set bool, f flags) flags {
	if set {
		return f
	}
	return 0
}

// relays returns the peers that reach each troubled peer.
func (t *Table) relays(all []ident.NodeID) (by map[ident.NodeID][]ident.NodeID) {
	for _, node := range all {
		if p := t.peers[node]; len(p.last.reaches) > 0 && t.isGood(p) {
			if by == nil {
				by = make(map[ident.NodeID][]ident.NodeID)
			}
			for _, target := range p.last.reaches {
				by[target] = append(by[target], node)
			}
		}
	}
	return by
}

// nearest picks a relay, or returns 0 if there is none. It spreads targets over those that are about equally near, and keeps its choice while it can, so that calls
// stay in order.
func (t *Table) nearest(relays []ident.NodeID, target ident.NodeID) ident.NodeID {
	if len(relays) == 0 {
		return 0
	}
	recovering := func(node ident.NodeID) bool { return t.peers[node].avoided || t.View().Avoids(node, target) }
	if trusted := slices.DeleteFunc(slices.Clone(relays), recovering); len(trusted) > 0 {
		relays = trusted
	}
	if was := t.View().Relay(target); slices.Contains(relays, was) {
		return was
	}
	least := maxRoundTrip
	for _, node := range relays {
		least = min(least, t.peers[node].trips.median())
	}
	near := slices.DeleteFunc(slices.Clone(relays), func(node ident.NodeID) bool { return t.peers[node].trips.median() > least+least/4+5*time.Millisecond })
	return near[uint64(t.here^target)%uint64(len(near))]
}
