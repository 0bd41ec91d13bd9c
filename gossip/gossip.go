package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/loglimit"
)

// Gossip connects this node to the others. All methods may be called concurrently.
type Gossip struct {
	config  Config
	logger  *slog.Logger
	lines   *logWriter
	keyring *memberlist.Keyring
	keysMu  sync.Mutex
	limited *loglimit.Log

	ctx    context.Context // ends at Close
	cancel context.CancelFunc
	left   chan struct{} // closed by Leave
	work   sync.WaitGroup
	signal chan struct{} // capacity 1: OnChange must be called
	sought chan struct{} // capacity 1: a round of rejoin must start now
	lost   chan struct{} // capacity 1: a node has died or left, so the pause of rejoin may be too long
	prober chan string   // capacity 1: the address of a node that looks for an earlier process here

	aloneFrom time.Time // since when rejoin has found no other living node, or zero

	// life is held while this node sends news about itself, and while memberlist is started
	// or shut down. So nothing is sent through a list that is shut down. It is taken before mu.
	life   sync.Mutex
	closed bool        // written with life and mu held
	again  *time.Timer // repeats the last news about this node; guarded by life
	gone   bool        // Leave was called; written with life and mu held

	instance            // written with life and mu held, so either lock is enough to read it
	bindIP   net.IP     // never changes
	bindPort int        // guarded by life
	routed   netip.Addr // the last own address that had the route to a seed; guarded by life

	closing  sync.Once
	closeErr error

	// mu guards the fields below. memberlist's callbacks take it while memberlist holds
	// its own lock, so memberlist must not be called with mu held.
	mu      sync.Mutex
	meta    Meta
	encoded []byte
	table   table
	claims  map[string]claim       // by process name
	joining map[string]int         // addresses being joined
	seeds   []seed                 // of Config.Join, in its order
	seek    []string               // the argument of the last Seek
	addrErr error                  // see AddrError
	foreign map[string]ForeignNode // by gossip address
	aliases map[string]time.Time   // see noteAlias
	tcpOnly []tcpOnly              // lately, the newest last

	// members is the list that Members returns, or nil if the table has changed since. A list
	// is never changed. It is set with mu held and read without.
	members atomic.Pointer[[]Member]
}

// Start binds the address and begins to join the fleet. It returns before any node was reached,
// see Config.OnChange. The caller must call Close.
func Start(config Config) (*Gossip, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	config.Join = append([]string(nil), config.Join...)
	encoded, err := config.Meta.encode()
	if err != nil {
		return nil, err
	}
	ip, port, err := config.bindAddr()
	if err != nil {
		return nil, err
	}
	keyring, err := newKeyring(config.Keys)
	if err != nil {
		return nil, err
	}
	config.Keys = nil // the keyring has them
	logger := cmp.Or(config.Logger, slog.Default())
	g := &Gossip{
		config:   config,
		logger:   logger,
		keyring:  keyring,
		limited:  loglimit.New(logger),
		left:     make(chan struct{}),
		signal:   make(chan struct{}, 1),
		sought:   make(chan struct{}, 1),
		lost:     make(chan struct{}, 1),
		prober:   make(chan string, 1),
		meta:     config.Meta,
		encoded:  encoded,
		bindIP:   ip,
		bindPort: port,
		claims:   make(map[string]claim),
		joining:  make(map[string]int),
		foreign:  make(map[string]ForeignNode),
	}
	for _, addr := range config.Join {
		g.seeds = append(g.seeds, seed{addr: addr})
	}
	g.table = newTable("")
	g.addr = config.Advertise
	g.ctx, g.cancel = context.WithCancel(context.Background())
	g.lines = &logWriter{to: logger, limited: g.limited, mistaken: g.mistaken,
		suspects: func(name string) { g.suspect(name, true) }, tcpOnly: func(name string) { g.answeredOverTCP(name, time.Now()) }}
	if err := g.settleFirst(); errors.Is(err, errDNS) && g.running() {
		logger.Warn("this node uses its previous address until DNS answers", "addr", g.Addr(), "reason", err.Error())
	} else if errors.Is(err, errDNS) {
		logger.Warn("this node cannot be reached yet: it waits for DNS", "reason", err.Error())
	} else if err != nil {
		g.cancel()
		g.work.Wait()
		return nil, err
	}
	g.work.Go(g.rejoin)
	g.work.Go(g.joinProbers)
	g.work.Go(g.tell)
	if slices.ContainsFunc(config.Join, hasName) {
		g.work.Go(g.followSeeds)
	}
	if config.movable(ip) {
		g.work.Go(g.follow)
	}
	return g, nil
}

// refuseStream logs a stream that cannot be from a node, at a limited rate.
func (g *Gossip) refuseStream(host string, why error) {
	advice := "check the keys and who it is"
	if errors.Is(why, ErrVersion) {
		advice = otherVersion
	}
	g.limited.Log(slog.LevelWarn, "stream "+host+loglimit.Kind(why.Error()),
		"refused a gossip connection: "+advice, "from", host, "reason", why.Error())
}

// changed discards the cached list of members and schedules OnChange. It never blocks. g.mu
// is held, and the table has changed.
func (g *Gossip) changed() {
	g.members.Store(nil)
	select {
	case g.signal <- struct{}{}:
	default: // already due
	}
}

func (g *Gossip) tell() {
	for {
		select {
		case <-g.ctx.Done():
			return
		case <-g.signal:
			if g.config.OnChange != nil && g.ctx.Err() == nil {
				g.config.OnChange()
			}
		}
	}
}

// Addr returns the host:port at which other nodes reach the gossip of this node, or
// Config.Advertise while DNS does not know that name. OnChange is called when it changes.
func (g *Gossip) Addr() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.addr
}

// running reports whether memberlist runs.
func (g *Gossip) running() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.list != nil
}

// Self returns the current metadata of this node.
func (g *Gossip) Self() Meta {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.meta
}

// Members returns all nodes that were seen since Start and not forgotten, including this one and
// dead ones, sorted by NodeID. It is cheap while nothing changes. The slice is shared and must not
// be changed.
func (g *Gossip) Members() []Member {
	if members := g.members.Load(); members != nil {
		return *members
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.listed()
}

// listed is Members with g.mu held. The list is created only when it is read, because many changes
// come together when a fleet starts.
func (g *Gossip) listed() []Member {
	if members := g.members.Load(); members != nil {
		return *members
	}
	members := g.table.members()
	g.members.Store(&members)
	return members
}

// Member returns the entry of one node in Members.
func (g *Gossip) Member(node ident.NodeID) (Member, bool) {
	members := g.Members()
	at, known := slices.BinarySearchFunc(members, node, func(m Member, id ident.NodeID) int { return cmp.Compare(m.Node, id) })
	if !known {
		return Member{}, false
	}
	return members[at], true
}

// Processes returns all known processes of a node. There is more than one shortly after a restart,
// and when a data folder was copied and both copies are used.
func (g *Gossip) Processes(node ident.NodeID) []Member {
	g.mu.Lock()
	defer g.mu.Unlock()
	var all []Member
	for _, p := range g.table.nodes[node] {
		if !p.foreign {
			all = append(all, p.member)
		}
	}
	return all
}

// Forget removes a node that is not alive, and stops looking for it. It returns false if the node
// is alive. A forgotten node that returns is listed again. Other nodes keep it until they forget
// it too.
func (g *Gossip) Forget(node ident.NodeID) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	last := g.table.current(node)
	if !g.table.forget(node) {
		return false
	}
	if last != nil {
		if _, returning := g.claims[last.name]; !returning {
			g.transport.mute(last.name)
		}
	}
	g.changed()
	return true
}

// UpdateMeta calls change to modify what this node says about itself, and begins to spread the
// result. Others see it within a few gossip intervals. Node and Boot cannot change, and Fleet only
// from zero. When Fleet is set, nodes of other fleets disappear from Members. change runs with locks
// held: it must only set fields. After an error, ErrMeta or ErrClosed, nothing has changed.
func (g *Gossip) UpdateMeta(change func(*Meta)) error {
	g.life.Lock()
	defer g.life.Unlock()
	if g.closed || g.gone {
		return fmt.Errorf("gossip: update metadata: %w", ErrClosed)
	}
	if err := g.setMeta(change); err != nil {
		return fmt.Errorf("gossip: update metadata: %w", err)
	}
	if g.list == nil {
		return nil // memberlist gets the metadata when it starts
	}
	// UpdateNode would wait until the message was sent often enough. Its only error is that
	// the timeout was shorter.
	_ = g.list.UpdateNode(time.Nanosecond)
	g.repeat(repeats)
	return nil
}

// memberlist's queue numbers its broadcasts from 1 again whenever it is empty. This happens for an
// instant when a node's new message replaces its last one. If two broadcasts have the same length and
// number, the queue treats them as one and drops the first. Then nobody would get that message before
// the next exchange of the whole state, half a minute later. So each message is repeated a few times.
const (
	repeats     = 3
	repeatAfter = 500 * time.Millisecond
)

// repeat sends this node's metadata again, the given number of times, with pauses. life is held.
func (g *Gossip) repeat(times int) {
	if g.again != nil {
		g.again.Stop()
	}
	if times == 0 || g.list == nil {
		return
	}
	g.again = time.AfterFunc(repeatAfter, func() {
		g.life.Lock()
		defer g.life.Unlock()
		if g.closed || g.gone || g.list == nil {
			return
		}
		_ = g.list.UpdateNode(time.Nanosecond)
		g.repeat(times - 1)
	})
}

func (g *Gossip) setMeta(change func(*Meta)) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	meta := g.meta
	change(&meta)
	switch {
	case meta.Node != g.meta.Node:
		return fmt.Errorf("%w: Node cannot change from %s to %s", ErrMeta, g.meta.Node, meta.Node)
	case meta.Boot != g.meta.Boot:
		return fmt.Errorf("%w: Boot cannot change", ErrMeta)
	case meta.Fleet != g.meta.Fleet && g.meta.Fleet != 0:
		return fmt.Errorf("%w: Fleet cannot change from %s to %s: start with an empty data folder", ErrMeta, g.meta.Fleet, meta.Fleet)
	}
	encoded, err := meta.encode()
	if err != nil {
		return err
	}
	g.meta, g.encoded = meta, encoded
	for _, name := range g.table.markForeign(meta.Fleet) {
		g.transport.block(name)
	}
	g.changed()
	return nil
}

// Leave tells other nodes that this one leaves on purpose, so that they report it as Left. It
// returns when the message was sent, or with an error after timeout, which must be positive. After
// it, only Close may be called. Calling it again does nothing.
func (g *Gossip) Leave(timeout time.Duration) error {
	g.life.Lock()
	defer g.life.Unlock()
	if g.closed {
		return fmt.Errorf("gossip: leave: %w", ErrClosed)
	}
	if g.gone {
		return nil
	}
	if timeout <= 0 {
		return fmt.Errorf("gossip: leave: timeout is %v: want more than 0", timeout)
	}
	g.mu.Lock()
	g.gone = true
	g.mu.Unlock()
	close(g.left)
	deadline := time.Now().Add(timeout)
	if err := g.setMeta(func(m *Meta) { m.State = StateLeaving }); err != nil {
		return fmt.Errorf("gossip: leave: %w", err)
	}
	if g.list == nil {
		return nil
	}
	// The first message says that this node is leaving, the second that it has left. The second
	// one replaces the first in the queue, so the first one needs time to be sent.
	first := g.list.UpdateNode(timeout / 2)
	if err := g.list.Leave(max(time.Until(deadline), time.Nanosecond)); err != nil {
		return fmt.Errorf("gossip: leave: others may take it for a failure: %w", err)
	}
	if first != nil {
		return fmt.Errorf("gossip: leave: others may take it for a failure: %w", first)
	}
	return nil
}

// Close ends gossip. Without Leave, other nodes report this one as dead. When Close returns, the
// port is free and OnChange will not be called. Closing again does nothing.
func (g *Gossip) Close() error {
	g.closing.Do(func() {
		g.life.Lock()
		g.repeat(0)
		g.mu.Lock()
		g.closed = true
		g.mu.Unlock()
		list := g.list
		g.cancel()
		g.life.Unlock() // before the Wait below: a running OnChange may need life
		g.lines.quiet.Store(true)
		if list != nil {
			if err := list.Shutdown(); err != nil {
				g.closeErr = fmt.Errorf("gossip: close: %w", err)
			}
		}
		g.work.Wait()
	})
	return g.closeErr
}
