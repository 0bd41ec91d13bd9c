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

// A StateVersion identifies a committed state of a group. All members have the same state there, at any time, so a
// cached one never has to be invalidated.
type StateVersion struct {
	Group       ident.GroupID
	Index, Term uint64
}

// A StateCache keeps the encoded states that queries have read from records. A small object needs about a tenth as much
// memory there as when it is loaded, and the garbage collector has no pointers to follow.
//
// New states go to the end of a queue of chunks, and the oldest chunk is dropped first. The zero value is empty.
type StateCache struct {
	bytes atomic.Int64
	full  atomic.Bool

	mu     sync.RWMutex
	places ident.GroupIndex // the number of a chunk times chunkBytes, plus the offset of a state's body
	chunks [][]byte
	first  uint32 // the number of chunks[0]. Numbers wrap around at mostChunks
}

const (
	chunkBytes = 16 << 10
	mostChunks = 1 << 32 / chunkBytes
	// Each state has a header: group 8 | index 8 | term 8 | length 2
	stateHeader = 26
)

// Get returns a copy of a state, or nil.
func (c *StateCache) Get(v StateVersion) []byte {
	c.mu.RLock()
	defer c.mu.RUnlock()
	place := c.places.Get(v.Group)
	if place == 0 {
		return nil
	}
	chunk := c.chunks[(place/chunkBytes-c.first)%mostChunks]
	found, body := readState(chunk[place%chunkBytes-stateHeader:])
	if found != v {
		return nil
	}
	return bytes.Clone(body)
}

func readState(b []byte) (StateVersion, []byte) {
	le := binary.LittleEndian
	v := StateVersion{Group: ident.GroupID(le.Uint64(b)), Index: le.Uint64(b[8:]), Term: le.Uint64(b[16:])}
	return v, b[stateHeader:][:le.Uint16(b[24:])]
}

// Put copies a state into the cache, in place of an earlier one of its group. It ignores a state that is empty or too
// large. room returns the bytes that the whole cache may use, which may always keep one chunk.
func (c *StateCache) Put(v StateVersion, body []byte, room func() int64) {
	if len(body) == 0 || len(body) > MaxCachedState {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := len(c.chunks); n == 0 || len(c.chunks[n-1])+stateHeader+len(body) > chunkBytes {
		others := min(room()/chunkBytes, mostChunks) - 1
		c.full.Store(int64(n) > others)
		c.keep(others)
		c.chunks = append(c.chunks, make([]byte, 0, chunkBytes))
		c.bytes.Add(chunkBytes)
	}
	last, le := len(c.chunks)-1, binary.LittleEndian
	b := le.AppendUint64(c.chunks[last], uint64(v.Group))
	b = le.AppendUint16(le.AppendUint64(le.AppendUint64(b, v.Index), v.Term), uint16(len(body)))
	c.places.Set(v.Group, (c.first+uint32(last))*chunkBytes+uint32(len(b)))
	c.chunks[last] = append(b, body...)
}

// Shrink drops the oldest states until the cache needs at most so many bytes, or has one chunk.
func (c *StateCache) Shrink(room int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.keep(max(room/chunkBytes, 1))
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
			v, body := readState(oldest[offset:])
			if offset += stateHeader; c.places.Get(v.Group) == c.first*chunkBytes+uint32(offset) {
				c.places.Set(v.Group, 0)
			}
			offset += len(body)
		}
		c.chunks[0] = nil
		c.chunks, c.first = c.chunks[1:], (c.first+1)%mostChunks
		c.bytes.Add(-chunkBytes)
	}
}

// Bytes returns the memory of the states.
func (c *StateCache) Bytes() int64 { return c.bytes.Load() }

// IsFull reports whether new states displace older ones.
func (c *StateCache) IsFull() bool { return c.full.Load() }
