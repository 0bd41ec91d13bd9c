package incarnation

import (
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// peer is what this node remembers of another node.
type peer struct {
	start  ident.Start // the newest start that was accepted, zero if there is none
	synced uint64      // how far its log was synced, by its highest report

	// About its present process. This is not durable.
	boot  uint64 // 0 if there was no contact since this node started
	count uint64 // its handshakes
	// name and addr are those of its last accepted claim.
	name, addr string
	// change is Tracker.changes when its start was accepted.
	change uint64
	// former are the last starts that were accepted before. Their messages may still arrive.
	former []ident.Start
}

// maxFormer is the maximum length of peer.former.
const maxFormer = 4

// sameNumber is the reason for refusing one of two starts that have the same number.
const sameNumber = "another process is start %d of its node too: one of them began with a copy of the data folder, or the folder was set back"

var (
	errAgain   = errors.New("what is known of the node has changed meanwhile: try again")
	errTooMany = fmt.Errorf("%d nodes are remembered: forget those that will not return", maxPeers)
)

// judge returns why a process cannot be the node that is remembered, or nil. If two processes started
// with copies of one folder, nodes may have met different ones first, so only what the catalog
// confirms is final.
func (p *peer) judge(c *wire.Claim, registered ident.Start) error {
	known := p.start.Number
	conflict := func(format string, args ...any) error {
		return &refusal{text: fmt.Sprintf(format, args...), final: registered == p.start}
	}
	switch {
	case c.Start.Number == 0 || c.Start.Value == 0:
		return errors.New("it does not say which start of its node it is")
	case known == 0:
		return nil // nothing is known of the node
	case c.Start.Number < known && c.Recalled.Number <= c.Start.Number:
		return errAgain // the claim may be older than the newer start, and its process may have ended before that start
	case c.Start.Number < known:
		return conflict("it is start %d of its node, and start %d was seen: a newer process took its place, or its data folder was set back", c.Start.Number, known)
	case c.Start == p.start: // perhaps since Recall: nodes that restart dial each other at the same time
		return p.judgeAgain(c)
	case c.Start.Number == known: // no folder gives two starts one number, so it does not matter what was recalled
		return conflict(sameNumber, known)
	case c.Recalled.Number != known:
		return errAgain
	case c.Shown != p.start.Value:
		return conflict("it cannot show start %d of its node, which was seen: another process began with a copy of its data folder, or the folder was set back", known)
	case c.Ended < c.Recalled.Synced:
		return refuse("its log was synced up to %d during start %d of its node, and ended at %d when that start was over: its data folder was set back, or its disk lost what it had reported as synced", c.Recalled.Synced, known, c.Ended)
	}
	return nil
}

// judgeAgain checks a known start. A process whose numbers decrease was resumed from a snapshot of
// its memory, or runs twice.
func (p *peer) judgeAgain(c *wire.Claim) error {
	if c.Synced < c.Recalled.Synced || c.Boot == c.Recalled.Boot && c.Count <= c.Recalled.Count {
		return refuse("it was heard before at a later point than it is at now: its machine was set back to a snapshot, or it runs twice")
	}
	return nil
}

// refusal is the reason why a process is not accepted as its node.
type refusal struct {
	text  string
	final bool // otherwise the process may try again
}

func (r *refusal) Error() string        { return r.text }
func (r *refusal) Is(target error) bool { return r.final && target == wire.ErrIdentity }

func refuse(format string, args ...any) error {
	return &refusal{text: fmt.Sprintf(format, args...), final: true}
}
