package consensus

import "fmt"

// transfer is a transfer of leadership (thesis 3.10).
type transfer struct {
	target  MemberID // 0: none
	elapsed int      // ticks
}

// TransferLeader asks a voter to take over as soon as it has the whole log. Meanwhile proposals are refused. The
// transfer ends when this member no longer leads, or is aborted after one election timeout. A transfer to this member
// itself aborts the transfer that is under way. After an abort, a leader with leases may start a new term, to get its lease back.
func (c *Core) TransferLeader(to MemberID) error {
	switch {
	case c.role != Leader:
		return ErrNotLeader
	case to == c.cfg.ID:
		c.endTransfer()
		return nil
	case c.transfer.target == to:
		return nil
	case c.transfer.target != 0:
		return fmt.Errorf("%w to %v", ErrTransferring, c.transfer.target)
	case !hasMember(c.Configuration().Voters, to):
		return fmt.Errorf("%w: %v is no voter", ErrInvalidTransfer, to)
	}
	c.stayAwake()
	c.transfer = transfer{target: to}
	c.changed = true
	c.mayReplicate = true
	c.tryTransfer()
	return nil
}

// tryTransfer tells the target to campaign if it has the whole log.
func (c *Core) tryTransfer() {
	p := c.peerOf(c.transfer.target)
	if p == nil || !p.voter || p.Match != c.log.last {
		return
	}
	c.lease.end()
	c.send(Message{Kind: MsgTimeoutNow, To: p.id})
}

func (c *Core) endTransfer() {
	if c.transfer.target == 0 {
		return
	}
	c.transfer = transfer{}
	c.changed = true
	c.leaveJoint() // not possible during a transfer
}

// needsTermForLease reports whether a leader should have itself elected again now. After a transfer that was aborted, it gets no lease for as long as
// the target could still act on the request, which is until the term ends.
func (c *Core) needsTermForLease() bool {
	return c.lease.over && c.transfer.target == 0 && c.leaseNanos() > 0 && c.electable() && c.quorumAnswers()
}

// TransferTarget returns the member to which leadership is being transferred, 0 if there is no transfer.
func (c *Core) TransferTarget() MemberID { return c.transfer.target }
