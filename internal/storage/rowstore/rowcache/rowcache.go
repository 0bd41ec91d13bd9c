// Package rowcache keeps single rows in memory. Its size can change at any time, and it has no pointer for each row, so the garbage
// collector need not scan it. The oldest rows leave first. Any goroutine may use it.
package rowcache

import (
	"bytes"
	"encoding/binary"
	"iter"
	"maps"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"
)

// MaxRowBytes is the size of the largest key and value that it keeps.
const MaxRowBytes = 2 << 10

const (
	shards       = 16
	segmentBytes = 32 << 10
	indexBytes   = 16 // for each row, on average
)

// A Cache is empty, and has no room until Resize.
type Cache struct {
	spaces atomic.Uint64
	limit  atomic.Int64
	shards [shards]shard
}

// Resize drops rows until about so many bytes of memory are left, and makes that the limit.
func (c *Cache) Resize(bytes int64) {
	c.limit.Store(bytes)
	for i := range c.shards {
		for !c.shards[i].approach(min(max(bytes, 0)/shards, 2<<30)) { // positions have 32 bits
			runtime.Gosched() // readers get the lock
		}
	}
}

// Bytes returns about how much memory it used at the last Resize. It does not wait.
func (c *Cache) Bytes() (bytes int64) {
	for i := range c.shards {
		bytes += c.shards[i].measured.Load()
	}
	return bytes
}

// Limit returns the argument of the last Resize.
func (c *Cache) Limit() int64 { return c.limit.Load() }

// A Space has the cached rows of one key space of a store. To drop all of them, use a new one.
type Space struct {
	cache   *Cache
	id      uint64
	updates atomic.Uint64
	used    atomic.Bool
}

// NewSpace returns one without rows.
func (c *Cache) NewSpace() *Space { return &Space{cache: c, id: c.spaces.Add(1)} }

func hashOf(space uint64, key []byte) uint64 { return xxhash.Sum64(key) + space*0x9e3779b97f4a7c15 }

func (p *Space) lock(key []byte) (s *shard, hash uint32) {
	whole := hashOf(p.id, key)
	s = &p.cache.shards[whole>>32%shards]
	s.mu.Lock()
	return s, uint32(whole)
}

// Get returns a copy of a value, or nil if it has none.
func (p *Space) Get(key []byte) (value []byte) {
	s, hash := p.lock(key)
	defer s.mu.Unlock()
	if e := s.find(hash, p.id, key); e != nil {
		return bytes.Clone(e.value())
	}
	return nil
}

// A Fill adds the rows of one read from the store.
type Fill struct {
	space   *Space
	updates uint64
}

// BeginFill must be called before the store is read.
func (p *Space) BeginFill() Fill {
	if !p.used.Load() {
		p.used.Store(true)
	}
	return Fill{p, p.updates.Load()}
}

// Add keeps a row, unless the store has been written meanwhile. Only a row that a caller has asked for displaces others.
func (f Fill) Add(key, value []byte, asked bool) {
	s, hash := f.space.lock(key)
	defer s.mu.Unlock()
	if f.space.updates.Load() == f.updates { // else the value may be old
		s.set(hash, f.space.id, key, value, asked)
	}
}

// Update must follow each write to the store, before the next one. A nil value is a delete. Rows that were not here displace no others.
// None is kept before the first Fill, unless the caller expects that they will be read.
func (p *Space) Update(changes iter.Seq2[[]byte, []byte], willBeRead bool) {
	if willBeRead {
		p.used.Store(true)
	}
	if p.updates.Add(1); !p.used.Load() {
		return
	}
	for key, value := range changes {
		s, hash := p.lock(key)
		s.set(hash, p.id, key, value, false)
		s.mu.Unlock()
	}
}

// An entry is the bytes of a segment from a row on. Its size has room for the value to grow a little.
//
//	space(8) size(2) keyLength(2) valueLength(2) key value padding
type entry []byte

const headBytes, growthBytes = 14, 2

var order = binary.LittleEndian

func (e entry) space() uint64 { return order.Uint64(e) }
func (e entry) size() int     { return int(order.Uint16(e[8:])) }
func (e entry) key() []byte   { return e[headBytes:][:order.Uint16(e[10:])] }
func (e entry) value() []byte { return e[headBytes+len(e.key()):][:order.Uint16(e[12:])] }

func (e entry) setValue(value []byte) {
	order.PutUint16(e[12:], uint16(len(value)))
	copy(e.value(), value)
}

// A shard is a queue of entries.
type shard struct {
	measured atomic.Int64

	mu       sync.Mutex
	limit    int64
	segments [][]byte
	first    uint32            // the position of the first segment. It wraps around
	index    map[uint32]uint32 // positions by the lower half of hashOf. Of two rows with the same, it has one
	peak     int               // length of index
}

func (s *shard) find(hash uint32, space uint64, key []byte) entry {
	if at, ok := s.index[hash]; ok {
		if e := entry(s.segments[(at-s.first)/segmentBytes][at%segmentBytes:]); e.space() == space && bytes.Equal(e.key(), key) {
			return e
		}
	}
	return nil
}

func (s *shard) set(hash uint32, space uint64, key, value []byte, displaces bool) {
	size := headBytes + len(key) + len(value)
	if e := s.find(hash, space, key); e != nil && value != nil && size <= e.size() {
		e.setValue(value)
		return
	} else if e != nil {
		delete(s.index, hash)
		displaces = true
	}
	if size += growthBytes; value == nil || len(key)+len(value) > MaxRowBytes || !s.makeRoom(size, displaces) {
		return
	}
	last := len(s.segments) - 1
	used := len(s.segments[last])
	s.segments[last] = s.segments[last][:used+size]
	e := entry(s.segments[last][used:])
	order.PutUint64(e, space)
	order.PutUint16(e[8:], uint16(size))
	order.PutUint16(e[10:], uint16(len(key)))
	copy(e.key(), key)
	e.setValue(value)
	s.index[hash] = s.first + uint32(last*segmentBytes+used)
	s.peak = max(s.peak, len(s.index))
}

func (s *shard) bytes() int64 {
	return int64(len(s.segments))*segmentBytes + int64(len(s.index))*indexBytes
}

// approach takes a short step toward a limit, and reports whether it is there.
func (s *shard) approach(limit int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.limit = max(limit, s.bytes()-segmentBytes)
	s.evict(0)
	s.measured.Store(s.bytes())
	return s.limit == limit
}

// makeRoom reports whether an entry fits into the last segment now.
func (s *shard) makeRoom(size int, displaces bool) bool {
	if n := len(s.segments); n > 0 && len(s.segments[n-1])+size <= segmentBytes {
		return true
	}
	if displaces {
		s.evict(segmentBytes)
	}
	if s.bytes()+segmentBytes > s.limit {
		return false
	}
	if s.segments = append(s.segments, make([]byte, 0, segmentBytes)); s.index == nil {
		s.index = make(map[uint32]uint32)
	}
	return true
}

// evict drops the oldest segments until some bytes of the limit are free.
func (s *shard) evict(free int64) {
	for len(s.segments) > 0 && s.bytes()+free > s.limit {
		for e, at := entry(s.segments[0]), s.first; len(e) > 0; e, at = e[e.size():], at+uint32(e.size()) {
			if hash := uint32(hashOf(e.space(), e.key())); s.index[hash] == at {
				delete(s.index, hash)
			}
		}
		s.segments[0], s.segments, s.first = nil, s.segments[1:], s.first+segmentBytes
	}
	if len(s.index) < s.peak/2 { // a map does not shrink
		s.index, s.peak = maps.Collect(maps.All(s.index)), len(s.index)
	}
}
