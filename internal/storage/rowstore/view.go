package rowstore

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore/rowcache"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// The keys of a set, and the value of its manifest. Numbers are big-endian, and a space has its length before it as a uvarint.
//
//	group(8) member(8) id(8) rowTag(1) space key
//	group(8) member(8) id(8) manifestTag(1)       format(1) rows(8) bytes(8) sum(8) space*
const (
	rowTag, manifestTag = 0, 1
	manifestFormat      = 1
)

// A manifest describes what a set has. It changes atomically with the rows.
type manifest struct {
	total  rows.Size
	spaces []string
}

func appendSpace(dst []byte, space string) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(space))), space...)
}

func (m manifest) encode() []byte {
	b, _ := binary.Append([]byte{manifestFormat}, binary.BigEndian, m.total) // it has a fixed size
	for _, space := range m.spaces {
		b = appendSpace(b, space)
	}
	return b
}

func decodeManifest(b []byte) (m manifest, ok bool) {
	b, ok = bytes.CutPrefix(b, []byte{manifestFormat})
	n, err := binary.Decode(b, binary.BigEndian, &m.total)
	if !ok || err != nil {
		return m, false
	}
	for b = b[n:]; len(b) > 0; {
		length, n := binary.Uvarint(b)
		if n <= 0 || length > uint64(len(b)-n) {
			return m, false
		}
		m.spaces, b = append(m.spaces, string(b[n:][:length])), b[n:][length:]
	}
	return m, true
}

func (t *set) appendKey(dst []byte, space string, key []byte) []byte {
	dst = slices.Grow(dst, PrefixBytes+3+len(space)+len(key))
	return append(appendSpace(append(append(dst, t.prefix...), rowTag), space), key...)
}

// A view is the rows.Disk of a set after one of its writes. Unless it is pinned, it also sees the next write, whose keys nobody asks it for.
type view struct {
	manifest
	set    *set
	from   Reader // nil before the first write
	pinned bool
	known  map[string]*knownRows // by space, nil if it is pinned

	// A command reads a row several times.
	recent [64]atomics.Pointer[recentRow]
}

type recentRow struct {
	space, key string
	value      []byte
}

// newView returns an unpinned one, with nothing cached.
func (t *set) newView(kv KV, m manifest) *view {
	v := &view{manifest: m, set: t, from: kv, known: make(map[string]*knownRows)}
	for _, space := range m.spaces {
		v.known[space] = &knownRows{cached: t.store.cache.NewSpace()}
	}
	return v
}

func (v *view) ID() uint64        { return v.set.id }
func (v *view) Total() rows.Size  { return v.total }
func (v *view) Damaged(why error) { v.set.fail(fmt.Errorf("%w: %w", why, store.ErrCorrupt)) }

func (v *view) Err() error {
	if !v.pinned && v.set.deleted.Load() {
		return ErrReplaced
	}
	if why := atomics.Load(&v.set.damage); why != nil {
		return *why
	}
	return nil
}

func (v *view) Pin() rows.Disk {
	if v.pinned {
		return v
	}
	p := &view{manifest: v.manifest, set: v.set}
	if v.from != nil {
		p.from = v.set.store.kv().Snapshot()
	}
	p.pinned = !v.set.deleted.Load() // only now: else the snapshot may lack the rows
	return p
}

func (v *view) Get(space string, key []byte) []byte {
	if v.from == nil || v.Err() != nil {
		return nil
	}
	r := atomics.Load(&v.recent[xxhash.Sum64(key)%uint64(len(v.recent))])
	if r != nil && r.space == space && r.key == string(key) {
		return r.value
	}
	value := v.load(space, key)
	v.remember(space, key, value)
	return value
}

func (v *view) remember(space string, key, value []byte) {
	if len(value) <= rowcache.MaxRowBytes {
		atomics.Store(&v.recent[xxhash.Sum64(key)%uint64(len(v.recent))], &recentRow{space, string(key), value})
	}
}

// read asks the KV for one row.
func (v *view) read(space string, key []byte) []byte {
	value, err := v.from.Get(v.set.appendKey(nil, space, key))
	v.set.fail(err)
	return value
}

func (v *view) Scan(space string, r rows.Range) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		if r.Empty() || v.from == nil || v.Err() != nil || v.known[space].lacksAll(r) {
			return
		}
		count := 0
		v.scan(space, r, func(key, value []byte) bool {
			if count++; count <= len(v.recent)/2 && !v.pinned { // a command often changes the rows of a short range
				v.remember(space, key, value)
			}
			return yield(key, value)
		})
	}
}

// scan asks the KV for a range.
func (v *view) scan(space string, r rows.Range, yield func(key, value []byte) bool) {
	prefix := v.set.appendKey(nil, space, nil)
	keys := rows.Range{Low: slices.Concat(prefix, r.Low), Reverse: r.Reverse}.Through(prefix)
	if r.High != nil {
		keys.High = slices.Concat(prefix, r.High)
	}
	scan := v.from.Scan
	if v.pinned {
		scan = v.scanInPages
	}
	v.set.fail(scan(keys, func(key, value []byte) bool { return yield(key[len(prefix):], value) }))
}

// scanInPages lets yield wait, as it does for a slow receiver.
func (v *view) scanInPages(r rows.Range, yield func(key, value []byte) bool) error {
	var page [][2][]byte
	for limit := 1 << 10; !r.Empty(); limit = min(4*limit, 1<<20) {
		size := 0
		err := v.from.Scan(r, func(key, value []byte) bool {
			page, size = append(page, [2][]byte{key, value}), size+len(key)+len(value)
			return size < limit
		})
		for _, row := range page {
			if err == nil && !yield(row[0], row[1]) {
				return nil
			}
		}
		if err != nil || size < limit {
			return err
		}
		r, page = r.Rest(page[len(page)-1][0]), page[:0]
	}
	return nil
}

// Opener returns what opens the rows of a member's stored snapshot. Only the member itself may leave them unpinned.
func (s *Store) Opener(k store.Key, of store.Snapshot, pinned bool) rows.Opener {
	if s == nil {
		return nil
	}
	index, crc := of.Index, of.CRC
	return func(ref rows.Reference) (rows.Disk, error) {
		t := s.find(k, ref.ID)
		if t == nil { // a crash may have lost its only write
			if err := s.checkNewest(k, index, crc); err != nil {
				return nil, err
			}
			t = s.add(k, ref.ID, false)
		}
		t.mu.Lock()
		var d rows.Disk = atomics.Load(&t.current)
		if pinned {
			d = d.Pin()
		}
		t.mu.Unlock()
		if sum := d.Total().Sum; sum == ref.Before || sum == ref.After {
			return d, d.Err()
		}
		return nil, cmp.Or(s.checkNewest(k, index, crc), errOtherTime)
	}
}

var errOtherTime = fmt.Errorf("its rows on disk are missing, or are from another time than its snapshot: %w", store.ErrCorrupt)

// checkNewest returns ErrReplaced if a member no longer has a snapshot.
func (s *Store) checkNewest(k store.Key, index uint64, crc uint32) error {
	now, _, err := s.config.Snapshots.SnapshotInfo(k)
	if err == nil && (now.Index != index || now.CRC != crc) {
		return ErrReplaced
	}
	return err
}
