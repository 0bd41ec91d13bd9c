package residency

import (
	"bytes"
	"encoding/binary"
	"sync"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// MaxCachedState is the size of the largest state that a StateCache keeps.
const MaxCachedState = 4 << 10

// A StateVersion identifies a member's state after a committed entry. That state never changes, so a cached one never
// has to be invalidated.
type StateVersion struct {
	Group  ident.GroupID
	Member ident.MemberID
	Index  uint64
}

// A StateCache keeps the encoded states of unloaded leaders for their queries. A small object needs about a twentieth
// as much memory there as when it is loaded, and the garbage collector has no pointers to follow.
//
// New states go to the end of a queue of chunks, and the oldest chunk is dropped first. The zero value is empty.
type StateCache struct {
	bytes atomic.Int64
	full  atomic.Bool

	mu     sync.RWMutex
	places ident.GroupIndex // the number of a chunk times chunkBytes, plus the offset of a slot, plus 1
	chunks [][]byte
	first  uint32 // the number of chunks[0]. Numbers wrap around at mostChunks
}

const (
	chunkBytes = 16 << 10
	mostChunks = 1 << 32 / chunkBytes
)

// A slot holds one state, and has room for it to grow a little:
//
//	size of the slot 2 | length of the state 2 | group 8 | member 8 | index 8 | state
type slot []byte

const slotHeader, slotUnit = 28, 16

func slotAt(b []byte) slot { return b[:binary.LittleEndian.Uint16(b)] }

func (s slot) version() StateVersion {
	le := binary.LittleEndian
	return StateVersion{ident.GroupID(le.Uint64(s[4:])), ident.MemberID(le.Uint64(s[12:])), le.Uint64(s[20:])}
}

func (s slot) state() []byte { return s[slotHeader:][:binary.LittleEndian.Uint16(s[2:])] }

func (s slot) set(v StateVersion, state []byte) {
	le := binary.LittleEndian
	le.PutUint16(s[2:], uint16(copy(s[slotHeader:], state)))
	le.PutUint64(s[4:], uint64(v.Group))
	le.PutUint64(s[12:], uint64(v.Member))
	le.PutUint64(s[20:], v.Index)
}

// find returns the slot of a group, or nil. The caller holds c.mu.
func (c *StateCache) find(g ident.GroupID) slot {
	place := c.places.Get(g)
	if place == 0 {
		return nil
	}
	return slotAt(c.chunks[(place/chunkBytes-c.first)%mostChunks][place%chunkBytes-1:])
}

// Get returns a copy of a state, or nil.
func (c *StateCache) Get(v StateVersion) []byte {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if s := c.find(v.Group); s != nil && s.version() == v {
		return bytes.Clone(s.state())
	}
	return nil
}

// Put copies a state into the cache, in place of any other of its group. It ignores a state that is empty or too large.
// room returns the bytes that the whole cache may use, which may always keep one chunk.
func (c *StateCache) Put(v StateVersion, state []byte, room func() int64) {
	if len(state) == 0 || len(state) > MaxCachedState {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.find(v.Group)
	if len(s) < slotHeader+len(state) {
		clear(s[min(len(s), slotHeader):]) // Erase could not find it any more
		s = c.add(v.Group, (slotHeader+len(state))/slotUnit*slotUnit+slotUnit, room)
	}
	s.set(v, state)
}

// add gives a group a new slot. The caller holds c.mu.
func (c *StateCache) add(g ident.GroupID, size int, room func() int64) slot {
	if n := len(c.chunks); n == 0 || len(c.chunks[n-1])+size > chunkBytes {
		others := min(room()/chunkBytes, mostChunks) - 1
		c.full.Store(int64(n) > others)
		c.keep(others)
		c.chunks = append(c.chunks, make([]byte, 0, chunkBytes))
		c.bytes.Add(chunkBytes)
	}
	last := len(c.chunks) - 1
	offset := len(c.chunks[last])
	c.chunks[last] = c.chunks[last][:offset+size]
	c.places.Set(g, (c.first+uint32(last))*chunkBytes+uint32(offset)+1)
	s := c.chunks[last][offset:]
	binary.LittleEndian.PutUint16(s, uint16(size))
	return s
}

// Shrink drops the oldest states until the cache needs at most so many bytes, or has one chunk.
func (c *StateCache) Shrink(room int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.full.Store(false)
	c.keep(max(room/chunkBytes, 1))
}

// Erase overwrites the state of a group.
func (c *StateCache) Erase(g ident.GroupID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.find(g); s != nil {
		clear(s[slotHeader:])
		c.places.Set(g, 0)
	}
}

// Clear drops all states.
func (c *StateCache) Clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.full.Store(false)
	c.places, c.chunks = ident.GroupIndex{}, nil
	c.bytes.Store(0)
}

// keep drops all but some chunks. The caller holds c.mu.
func (c *StateCache) keep(chunks int64) {
	for int64(len(c.chunks)) > max(chunks, 0) {
		oldest := c.chunks[0]
		for offset := 0; offset < len(oldest); {
			s := slotAt(oldest[offset:])
			if g := s.version().Group; c.places.Get(g) == c.first*chunkBytes+uint32(offset)+1 {
				c.places.Set(g, 0)
			}
			offset += len(s)
		}
		c.chunks[0] = nil
		c.chunks, c.first = c.chunks[1:], (c.first+1)%mostChunks
		c.bytes.Add(-chunkBytes)
	}
}

// Bytes returns the memory of the states.
func (c *StateCache) Bytes() int64 { return c.bytes.Load() }

// IsFull reports whether new states have displaced older ones since the last Shrink.
func (c *StateCache) IsFull() bool { return c.full.Load() }
