package wire

import (
	"encoding/binary"
	"sync"
)

// outbox is the queue of one connection: blocks of frames, to which many goroutines append and
// from which one writer takes, and a few urgent frames that go first. While the writer keeps up
// there are two blocks, one being filled and one being written.
//
// An outbox outlives connections. When a connection is lost, queued frames wait for the next
// one. If that cannot be opened, they are dropped.
type outbox struct {
	mu       sync.Mutex
	blocks   [][]byte // waiting, frames without CRC; the last is being filled
	open     int      // offset in the last block of the open frame, -1 if none
	waiting  int      // bytes in blocks
	inflight int      // bytes of the block that the writer took
	takes    uint64   // blocks taken so far, and so the number of the first one in blocks
	free     [][]byte // blocks to fill again
	busy     bool     // something was taken since the last tick

	beat    []byte // payload of the newest heartbeat
	hasBeat bool
	ping    bool
	probe   bool // see probeAgain
	pong    bool
	rest    bool
	receipt bool // it waits for a heartbeat
	owed    bool // a pong is due at the next tick, unless a block is written first

	activity activity

	parked bool          // the writer sleeps, or is about to
	wake   chan struct{} // wakes it, capacity 1

	limit      int   // bytes that may wait or be in flight
	maxMessage int   // bytes of one message
	down       error // why nothing may be queued; nil while it may

	errFull, errLarge error // created once, because refusing must be cheap
}

const (
	// blockBytes is the size at which a new block is started. A heartbeat waits for one block at
	// most, and a growing queue is not copied.
	blockBytes = 256 << 10

	// At most keepBlocks written blocks are kept for reuse, none larger than keepBlockBytes.
	keepBlocks     = 4
	keepBlockBytes = 2 * blockBytes
)

func (o *outbox) init(limit, maxMessage int, errFull, errLarge error) {
	o.open = -1
	o.wake = make(chan struct{}, 1)
	o.limit, o.maxMessage = limit, maxMessage
	o.errFull, o.errLarge = errFull, errLarge
}

// add appends the message that encode appends to its argument.
func (o *outbox) add(kind byte, encode func(dst []byte) []byte) error {
	o.mu.Lock()
	defer o.mu.Unlock() // encode belongs to the caller and may panic
	if o.down != nil {
		return o.down
	}
	if o.waiting+o.inflight >= o.limit {
		return o.errFull
	}
	b, open := o.frameFor(kind)
	at := len(b)
	b = encode(append(b, 0, 0, 0, 0))
	n := len(b) - at - messageHead
	if n < 0 || n > o.maxMessage {
		return o.errLarge
	}
	if held := o.waiting + o.inflight; held > 0 && held+n > o.limit {
		return o.errFull
	}
	binary.LittleEndian.PutUint32(b[at:], uint32(n))
	o.commit(b, open)
	return nil
}

// place is where a record is queued: the number of its block, and an offset.
type place struct {
	block  uint64
	offset int
}

// addRecord appends head (which ends with the length of body) and body, and returns the place
// of head. The caller holds mu.
func (o *outbox) addRecord(kind byte, head, body []byte) (place, error) {
	if o.down != nil {
		return place{}, o.down
	}
	if len(body) > o.maxMessage {
		return place{}, o.errLarge
	}
	if held := o.waiting + o.inflight; held > 0 && held+len(head)+len(body) > o.limit {
		return place{}, o.errFull
	}
	b, open := o.frameFor(kind)
	at := place{o.takes + uint64(len(o.blocks)-1), len(b)}
	b = append(b, head...)
	o.commit(append(b, body...), open)
	return at, nil
}

// at returns the bytes at a place, or nil if its block was taken. The caller holds mu.
func (o *outbox) at(p place) []byte {
	if p.block < o.takes {
		return nil
	}
	return o.blocks[p.block-o.takes][p.offset:]
}

// frameFor returns the last block, with an open frame of this kind at its end, and the offset of
// that frame. Nothing changes before commit, so the caller may still refuse the message.
func (o *outbox) frameFor(kind byte) (b []byte, open int) {
	last := len(o.blocks) - 1
	if o.open >= 0 {
		if b = o.blocks[last]; b[o.open+8] == kind {
			return b, o.open
		}
		o.closeFrame()
	}
	if last < 0 || len(o.blocks[last]) >= blockBytes {
		if n := len(o.free); n > 0 {
			b, o.free = o.free[n-1], o.free[:n-1]
		} else if last >= 0 {
			b = make([]byte, 0, blockBytes+frameTarget)
		}
		o.blocks = append(o.blocks, b)
	} else {
		b = o.blocks[last]
	}
	open = len(b)
	return append(b, 0, 0, 0, 0, 0, 0, 0, 0, kind), open
}

func (o *outbox) commit(b []byte, open int) {
	last := len(o.blocks) - 1
	o.waiting += len(b) - len(o.blocks[last])
	o.blocks[last], o.open = b, open
	if len(b)-open >= frameTarget {
		o.closeFrame()
	}
	o.wakeWriter()
}

// closeFrame sets the length of the open frame, if there is one.
func (o *outbox) closeFrame() {
	if o.open >= 0 {
		b := o.blocks[len(o.blocks)-1]
		binary.LittleEndian.PutUint32(b[o.open:], uint32(len(b)-o.open-frameHead))
		o.open = -1
	}
}

// wakeWriter wakes the writer if it sleeps. The caller holds mu.
func (o *outbox) wakeWriter() {
	if o.parked {
		o.parked = false
		select {
		case o.wake <- struct{}{}:
		default:
		}
	}
}

// setBeat sets the next heartbeat.
func (o *outbox) setBeat(payload []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.down != nil || o.hasBeat && len(payload) == 0 { // the one that is waiting says more
		return
	}
	o.beat, o.hasBeat = append(o.beat[:0], payload...), true
	o.wakeWriter()
}

// owePong records that something has arrived. Usually an answer follows soon, and makes the pong needless.
func (o *outbox) owePong() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.owed = true
}

// sendOwedPong queues the pong that is owed, if there is one.
func (o *outbox) sendOwedPong() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.owed {
		o.pong, o.owed = true, false
		o.wakeWriter()
	}
}

// hasWork reports whether a message, a heartbeat or a probe is queued. The caller holds mu.
func (o *outbox) hasWork() bool { return o.waiting > 0 || o.hasBeat || o.probe }

// tick releases the memory of blocks that were not used since the last tick.
func (o *outbox) tick() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.busy && o.waiting == 0 {
		o.blocks, o.free = nil, nil
	}
	o.busy = false
}

// take returns the next block, which counts as sent from now on, and the urgent frames, appended
// to urgent. used is the previous block, which can be reused. If there is nothing, the writer may
// sleep on wake.
func (o *outbox) take(used, urgent []byte) (block, ahead []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if used != nil && cap(used) <= keepBlockBytes && len(o.free) < keepBlocks {
		o.free = append(o.free, used[:0])
	}
	o.inflight = 0
	if o.hasWork() {
		o.activity.use()
	}
	ahead = o.takeUrgent(urgent)
	if o.waiting == 0 {
		o.parked = len(ahead) == 0
		return nil, ahead
	}
	if len(o.blocks) == 1 {
		o.closeFrame()
	}
	block = o.blocks[0]
	n := copy(o.blocks, o.blocks[1:])
	o.blocks[n] = nil
	o.blocks = o.blocks[:n]
	o.waiting -= len(block)
	o.inflight = len(block)
	o.takes++
	o.busy, o.owed, o.activity.wrote = true, false, true
	return block, ahead
}

func (o *outbox) takeUrgent(dst []byte) []byte {
	if o.pong {
		dst, o.pong = appendFrame(dst, kindPong), false
	}
	if o.rest {
		dst, o.rest = appendFrame(dst, kindRest), false
	}
	if o.hasBeat && o.receipt {
		dst, o.receipt = appendFrame(dst, kindReceipt), false
	}
	if o.hasBeat {
		dst, o.hasBeat = appendFrame(dst, kindHeartbeat, o.beat), false
		o.activity.beatTicks = 2
	}
	if o.ping {
		dst, o.ping = appendFrame(dst, kindPing), false
	}
	if o.probe {
		dst, o.probe = append(dst, probe...), false
	}
	return dst
}

// drop discards everything. The caller holds mu.
func (o *outbox) drop() {
	o.takes += uint64(len(o.blocks)) // so that at returns nil for places in dropped blocks
	o.blocks, o.free, o.open, o.waiting = nil, nil, -1, 0
	o.beat, o.hasBeat = nil, false
	o.disconnected()
}

// disconnected resets what concerned the lost connection. The caller holds mu.
func (o *outbox) disconnected() {
	o.inflight = 0
	o.ping, o.pong, o.rest, o.receipt, o.probe = false, false, false, false, false
	o.activity.beatTicks, o.activity.resting = 0, false
}
