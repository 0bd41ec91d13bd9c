package gossip

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/loglimit"
)

const (
	rejoinAtOnce     = 3 // addresses tried in one round
	rejoinAlone      = 8 // the same, while no other node is alive
	maxRejoinPause   = 30 * time.Second
	localRejoinPause = time.Second // maxRejoinPause with Config.Local

	// startsWithin is how long nodes may need to start after each other. Until then, it is normal that nobody answers at their addresses.
	startsWithin = time.Minute
)

// rejoin keeps trying the addresses of missing nodes. memberlist forgets dead nodes and never looks
// for them again, so after a long partition both sides would stay separate, and a restarted
// node would not find its fleet.
func (g *Gossip) rejoin() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var due time.Time
	for {
		select {
		case <-g.ctx.Done():
			return
		case <-g.left:
			return
		case <-g.lost:
			// All nodes hear this at the same time. Each chooses another moment within the pause that applies now.
			_, _, pause := g.absent()
			if wait := rand.N(pause); wait < time.Until(due) {
				due = time.Now().Add(wait)
				timer.Reset(wait)
			}
			continue
		case <-g.sought:
		case <-timer.C:
		}
		wait := jitter(g.rejoinRound())
		due = time.Now().Add(wait)
		timer.Reset(wait)
	}
}

// mistaken is called when the node at addr probes another process at this node's address. It never blocks.
func (g *Gossip) mistaken(addr string) {
	select {
	case g.prober <- addr:
	default:
	}
}

// joinProbers lets a node without a fleet join the nodes that probe an earlier process at its address. A node that lost its data and
// restarts at once is not missed yet, so nobody looks for it. Without a join address it would create a second fleet.
func (g *Gossip) joinProbers() {
	for {
		select {
		case <-g.ctx.Done():
			return
		case <-g.left:
			return
		case addr := <-g.prober:
			if g.Self().Fleet != 0 || !g.running() {
				continue
			}
			if err := g.exchange(addr); err != nil {
				g.limited.Log(slog.LevelDebug, "prober", "could not join a node that probes this address", "addr", addr, "reason", whyNot(addr, err))
			}
		}
	}
}

func jitter(d time.Duration) time.Duration {
	return d*3/4 + rand.N(d/2+1)
}

// rejoinRound tries some addresses and returns the time until the next round.
func (g *Gossip) rejoinRound() time.Duration {
	g.resolveSeeds()
	if !g.running() {
		return localRejoinPause // without memberlist, no address can be tried
	}
	addrs, living, pause := g.absent()
	rand.Shuffle(len(addrs), func(i, j int) { addrs[i], addrs[j] = addrs[j], addrs[i] })
	if i := slices.IndexFunc(addrs, g.isSeed); i > 0 {
		// Fresh nodes could create a fleet there, so other missing nodes must not crowd it out.
		addrs[0], addrs[i] = addrs[i], addrs[0]
	}
	limit := rejoinAtOnce
	var alone time.Duration
	if living > 1 {
		g.aloneFrom = time.Time{}
	} else {
		if limit = rejoinAlone; g.aloneFrom.IsZero() {
			g.aloneFrom = time.Now()
		}
		alone = time.Since(g.aloneFrom)
	}
	for _, addr := range addrs[:min(limit, len(addrs))] {
		g.work.Go(func() { // safe during Close: the caller is counted in work, too
			err := g.exchange(addr)
			if g.ctx.Err() != nil {
				return
			}
			if errors.Is(err, errElsewhere) {
				g.noteAlias(addr)
			}
			g.tried(addr, err)
			if err != nil && !errors.Is(err, errElsewhere) {
				g.sayUnreached(addr, living <= 1, alone, err)
			}
		})
	}
	return pause
}

// rejoinPause returns the pause between two rounds. All living nodes together try each missing
// address about once a second. So a node that starts there finds its fleet within seconds, and a large
// fleet does not flood it.
func rejoinPause(living, absent int, local bool) time.Duration {
	pause := maxRejoinPause
	if local {
		pause = localRejoinPause
	}
	if absent == 0 {
		return pause
	}
	return min(pause, max(time.Second, time.Duration(living*min(rejoinAtOnce, absent))*time.Second/time.Duration(absent)))
}

// otherVersion is the advice for ErrVersion.
const otherVersion = "the node there runs another version: a fleet of release 1 must be stopped and converted with fleetd migrate"

// sayUnreached says that a node was not reached, as long as this node is alone. It warns only if a wrong address or key may be the reason:
// while a fleet starts, some nodes are there before others.
func (g *Gossip) sayUnreached(addr string, alone bool, since time.Duration, err error) {
	why := whyNot(addr, err)
	switch {
	case errors.Is(err, ErrVersion):
		g.limited.Log(slog.LevelWarn, "version "+addr, "could not join: "+otherVersion, "addr", addr, "reason", why)
	case !alone:
		g.limited.Log(slog.LevelDebug, "join "+addr+loglimit.Kind(why), "could not join: trying again", "addr", addr, "reason", why)
	case since < startsWithin && strings.Contains(err.Error(), "dial tcp"):
		g.limited.Log(slog.LevelInfo, "await "+addr, "waiting for another node, which may not have started yet", "addr", addr)
	default:
		g.limited.Log(slog.LevelWarn, "join "+addr+loglimit.Kind(why),
			"could not join: trying again: check address, keys and the node there", "addr", addr, "reason", why)
	}
}

// Seek replaces the list of addresses, besides Config.Join, at which nodes were last reached. They
// are tried while no living node has them. Addresses without a numeric host are ignored.
func (g *Gossip) Seek(addrs []string) {
	g.mu.Lock()
	g.seek = append([]string(nil), addrs...)
	g.mu.Unlock()
	g.lookAgain()
}

// lookAgain starts a round of rejoin now.
func (g *Gossip) lookAgain() {
	select {
	case g.sought <- struct{}{}:
	default: // a round will start already
	}
}

// absent returns the addresses that have no living node. It checks those of Config.Join, those of
// Seek, and the last addresses of dead nodes, including nodes that left, because they may have been
// started again. living is the number of living nodes, including this one. Addresses that are being
// tried are left out, but count for the pause until the next round: the attempts may fail.
func (g *Gossip) absent() (addrs []string, living int, pause time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	alive := g.livingAddrs()
	listed := make(map[string]bool)
	add := func(addr string) {
		if !alive[addr] && !listed[addr] && g.joining[addr] == 0 {
			listed[addr] = true
			addrs = append(addrs, addr)
		}
	}
	for i := range g.seeds {
		for _, addr := range g.withoutAliases(&g.seeds[i], alive) {
			add(addr)
		}
	}
	for _, addr := range g.seek {
		if host, _, err := net.SplitHostPort(addr); err == nil && net.ParseIP(host) != nil {
			add(addr)
		}
	}
	for _, m := range g.listed() {
		if !m.Alive || m.unconfirmed {
			add(m.Addr)
		}
	}
	return addrs, len(alive), rejoinPause(len(alive), len(addrs)+len(g.joining), g.config.Local)
}

// livingAddrs returns the addresses of living nodes, including this one. g.mu is held.
func (g *Gossip) livingAddrs() map[string]bool {
	living := map[string]bool{g.addr: true}
	for _, m := range g.listed() {
		if m.Alive && !m.unconfirmed {
			living[m.Addr] = true
		}
	}
	return living
}

// errElsewhere means that the node at an address advertises another address, for example because it
// is behind a proxy.
var errElsewhere = errors.New("the node that answers there tells others another address: set its advertised gossip address (--advertise-gossip) to this one")

// exchange synchronizes the state with the node at addr.
//
// After a partition, both sides consider the other side's nodes dead in their current incarnation, and
// memberlist ignores alive messages of an incarnation that it considers dead. In the first exchange,
// each node learns that it counts as dead, and takes a newer incarnation. The second exchange spreads
// the newer incarnation. The third one is for a remote node that was too late for the second.
func (g *Gossip) exchange(addr string) error {
	g.mu.Lock()
	g.joining[addr]++
	list := g.list
	g.mu.Unlock()
	defer func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.joining[addr]--; g.joining[addr] <= 0 {
			delete(g.joining, addr)
		}
	}()
	known := false
	for range 3 {
		if _, err := list.Join([]string{addr}); err != nil {
			// memberlist turns all errors into text, including ours.
			err = plain(err)
			if _, why, foreign := strings.Cut(err.Error(), ErrForeignFleet.Error()+": "); foreign {
				return fmt.Errorf("%w: %s", ErrForeignFleet, why)
			}
			if _, why, other := strings.Cut(err.Error(), ErrVersion.Error()+": "); other {
				return fmt.Errorf("%w: %s", ErrVersion, why)
			}
			return err
		}
		g.mu.Lock()
		known = g.livingAddrs()[addr] || g.claimedAt(addr)
		missesNobody := !slices.ContainsFunc(g.listed(), func(m Member) bool { return !m.Alive || m.unconfirmed })
		g.mu.Unlock()
		if known || missesNobody {
			break
		}
	}
	g.life.Lock()
	if !g.closed && !g.gone {
		g.repeat(repeats) // so that the node at addr passes it on to others
	}
	g.life.Unlock()
	if !known {
		return errElsewhere
	}
	return nil
}
