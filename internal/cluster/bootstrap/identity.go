package bootstrap

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/oserror"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/storage/incarnation"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

const (
	// saveStarts is how often a node saves how far the logs of other nodes are synced.
	saveStarts = 5 * time.Second
	// twinTimeout limits the search for another process of a node: a machine that was switched off does not answer at
	// all.
	twinTimeout = time.Second
	// restoredKey is the key of the last Config.Restored that was applied to this folder.
	restoredKey = "restored"
)

// IsRestored reports whether a value of Config.Restored is new to the folder of a store.
func IsRestored(s store.Store, restored string) bool {
	applied, _ := s.Get(restoredKey) // OpenRestored reports an error
	return restored != "" && restored != string(applied)
}

// OpenRestored clears Restored if it was applied to this folder before.
func (b *Bootstrap) OpenRestored() error {
	applied, err := b.Store.Get(restoredKey)
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return err
	}
	b.lastRestored = string(applied)
	if b.Restored == b.lastRestored {
		b.Restored = ""
	} else if b.Restored != "" {
		b.lastRestored = b.Restored
	}
	return nil
}

// OpenStarts records a new start of the node, and loads what is known about the starts of other nodes. See incarnation.Config for last.
func (b *Bootstrap) OpenStarts(last []ident.Start) (err error) {
	b.Starts, err = incarnation.Open(incarnation.Config{
		Store: b.Store, Synced: b.Wal.Synced, Value: b.NewID, Now: b.Exec.Now, Monotonic: b.Exec.Monotonic, Logger: b.Log, Last: last,
		Catalog: b.Catalog.Group, Follow: b.FollowCatalog, Registered: b.registeredStart, Elsewhere: b.elsewhere, Refused: b.refused,
	}, b.Restored != "")
	return err
}

// registeredStart returns the start of a node that is registered in this node's copy of the catalog. After a disaster
// (see Config.Restored) the starts from before do not count: it returns none until they are removed from this copy. The
// copy may have them again for a moment after each later restart of this node, until it has this start of the node too.
func (b *Bootstrap) registeredStart(id ident.NodeID) ident.Start {
	c := b.Catalog.View()
	if c == nil {
		return ident.Start{}
	}
	if b.lastRestored != "" && c.Restored() != b.lastRestored {
		own, _ := b.Starts.Own()
		if me, _ := c.Node(b.ID); me.Start != own {
			return ident.Start{}
		}
	}
	node, _ := c.Node(id)
	return node.Start
}

// processBytes is the length of an answer to rpc.OpStart: the number and the value of the start, and the boot.
const processBytes = 3 * 8

// StartHere answers rpc.OpStart: which start of its node this process is.
func (b *Bootstrap) StartHere() []byte {
	own, _ := b.Starts.Own()
	var answer []byte
	for _, v := range [...]uint64{own.Number, own.Value, b.Boot} {
		answer = binary.LittleEndian.AppendUint64(answer, v)
	}
	return answer
}

// elsewhere looks for another process that has the given start of a node, but not the given boot. It asks at the
// addresses that gossip knows for the node, and at the one in the catalog. It returns the address, or "" if there is no
// such process. It returns an error if gossip hears another process that does not answer: perhaps only this node cannot
// reach it.
func (b *Bootstrap) elsewhere(ctx context.Context, node ident.NodeID, start ident.Start, boot uint64) (string, error) {
	ctx, cancel := b.Exec.WithTimeout(ctx, twinTimeout)
	defer cancel()
	asked := map[string]bool{"": true}
	answers := func(addr string) (found, silent bool) {
		if asked[addr] {
			return false, false
		}
		asked[addr] = true
		answer, who, err := b.Wire.CallAddr(ctx, addr, []byte{byte(rpc.OpStart)})
		if err == nil {
			answer, err = rpc.ReadAnswer(who, "", answer)
		}
		if err != nil {
			return false, ctx.Err() != nil || unreachable(err)
		}
		return who == node && len(answer) == processBytes &&
			start == ident.Start{Number: binary.LittleEndian.Uint64(answer), Value: binary.LittleEndian.Uint64(answer[8:])} && binary.LittleEndian.Uint64(answer[16:]) != boot, false
	}
	unclear := ""
	for _, m := range b.Peers.Processes(node) {
		if !m.Alive || m.Boot == boot {
			continue
		}
		switch found, silent := answers(m.Wire); {
		case found:
			return m.Wire, nil
		case silent:
			unclear = m.Wire
		}
	}
	if addr, _ := b.Peers.ListedAddr(node); addr != "" {
		if found, _ := answers(addr); found {
			return addr, nil
		}
	}
	if unclear != "" {
		return "", fmt.Errorf("gossip hears another process of its node, which does not answer at %s", unclear)
	}
	return "", nil
}

// unreachable reports whether an error means that nothing came back from an address. A process that has ended refuses the
// connection instead, if its machine runs.
func unreachable(err error) bool {
	var e net.Error
	return errors.As(err, &e) && e.Timeout() || oserror.Is(err, syscall.EHOSTUNREACH, syscall.ENETUNREACH, syscall.ETIMEDOUT)
}

// refused stops this process after another node refused to accept it as its node.
func (b *Bootstrap) refused(by ident.NodeID, reason string) {
	name, _ := b.Peers.Name(by)
	b.endCopy(fmt.Errorf("node %s refuses it: %s", cmp.Or(name, by.String()), reason))
}

// endCopy stops this process from acting as its node. Its connections are closed at once. The program learns of it, and
// has to close the node.
func (b *Bootstrap) endCopy(why error) {
	if !errors.Is(why, wire.ErrIdentity) {
		why = fmt.Errorf("%w: %w", wire.ErrIdentity, why)
	}
	b.Exec.End(fmt.Errorf("fleet: this process cannot be node %s, whose data folder it uses (%s), and has stopped: %w; "+
		"if the node runs elsewhere, leave it so and remove this folder; else remove it too, and the node joins as a new one; "+
		"only after a disaster for which the folders of all nodes were set back together, start all with the same new value of Restored (--restored)",
		b.Name, b.Folder, why))
	b.Exec.Go(func() { _ = b.Wire.Close() }) // Node.Close closes it again, and returns the error
}

// register registers this start of the node in the catalog. If another start is registered, the catalog replaces it
// only if the request names it. This process may name it if its data folder made that start earlier. If not, this
// process uses a copy of the folder, and stops. The request has the node's member of one catalog, which means nothing in a later one. So
// only that catalog gets it, and register returns errReplaced if there is a later one.
func (b *Bootstrap) register(ctx context.Context, of ident.GroupID, r *catalog.RegisterNode) (*catalog.Node, error) {
	own, _ := b.Starts.Own()
	r.Start, r.Restored = own, b.Restored
	if last := b.registeredStart(b.ID); b.shows(last) {
		r.After = last
	}
	for {
		result, err := b.proposeTo(ctx, of, r)
		if err != nil {
			return nil, err
		}
		me, err := r.Result(result)
		if err != nil {
			return nil, err
		}
		if me.Start == own {
			return me, b.saveRestored()
		}
		if me.Start == r.After || !b.shows(me.Start) {
			b.endCopy(fmt.Errorf("the catalog has start %d of the node, and this is start %d, which did not follow it", me.Start.Number, own.Number))
			return nil, b.Exec.Err()
		}
		r.After = me.Start
	}
}

// shows reports whether a start was made with this data folder.
func (b *Bootstrap) shows(s ident.Start) bool {
	value, _ := b.Starts.Show(s.Number)
	return s.Value != 0 && value == s.Value
}

// saveRestored records that Config.Restored was applied, so that it has no effect if it is still set at the next start.
func (b *Bootstrap) saveRestored() error {
	if b.Restored == "" {
		return nil
	}
	return b.Store.Put(restoredKey, []byte(b.Restored))
}

// KeepStarts runs until ctx ends. It regularly saves how far the logs of other nodes are synced, and drops nodes that
// the fleet has forgotten.
func (b *Bootstrap) KeepStarts(ctx context.Context) {
	for b.Exec.Sleep(ctx, saveStarts) {
		if c := b.Catalog.View(); c != nil {
			b.Starts.Keep(func(id ident.NodeID) bool {
				_, listed := c.Node(id)
				_, heard := b.Peers.Gossip.Member(id)
				return listed || heard
			})
		}
		if err := b.Starts.Save(); err != nil {
			b.Log.Warn("how far other nodes are is not saved; trying again", "error", err)
		}
	}
}

// proposeTo repeats a command until a catalog takes it. It returns errReplaced if this node follows a later catalog.
func (b *Bootstrap) proposeTo(ctx context.Context, of ident.GroupID, command catalog.Command) ([]byte, error) {
	return b.Router.Retry(ctx, func(ctx context.Context) ([]byte, error) {
		if b.Catalog.Group() != of {
			return nil, errReplaced
		}
		return b.Router.ProposeTo(ctx, of, command)
	})
}
