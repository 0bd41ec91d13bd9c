package rowstore

import (
	"bytes"
	"slices"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore/rowcache"
)

const (
	// maxVacancies is how many empty ranges a view remembers in one space.
	maxVacancies = 32
	// probeEvery is how many lookups must find nothing for each further search for an empty range. With random keys, such a search never pays off.
	probeEvery = 64
	// A lookup that reads ahead stops after aheadRows or aheadBytes.
	aheadRows, aheadBytes = 32, 16 << 10
)

// knownRows is what a view knows about one space without asking the KV. Any goroutine may use it once the view is current.
type knownRows struct {
	cached *rowcache.Space // it outlasts the view

	highest    []byte // no key is above it, if hasHighest is set. So appending reads nothing
	hasHighest bool

	// vacancies are ranges without rows, the newest first. Keys often grow within several prefixes, such as the orders of each customer, and each
	// insert would otherwise ask the KV whether its key is taken.
	vacancies atomics.Pointer[[]rows.Range]
	absent    atomic.Uint32 // counts the lookups in the KV that have found nothing
}

// lacksAll reports whether a range is known to have no rows. k may be nil.
func (k *knownRows) lacksAll(r rows.Range) bool {
	if k == nil {
		return false
	}
	return k.isAbove(r.Low) || k.anyVacancy(func(v rows.Range) bool {
		return bytes.Compare(v.Low, r.Low) <= 0 && (v.High == nil || r.High != nil && bytes.Compare(r.High, v.High) <= 0)
	})
}

// lacks is lacksAll for one key.
func (k *knownRows) lacks(key []byte) bool {
	return k.isAbove(key) || k.anyVacancy(func(v rows.Range) bool { return v.Contains(key) })
}

func (k *knownRows) isAbove(key []byte) bool {
	return k.hasHighest && bytes.Compare(key, k.highest) > 0
}

func (k *knownRows) anyVacancy(fits func(rows.Range) bool) bool {
	all := atomics.Load(&k.vacancies)
	return all != nil && slices.ContainsFunc(*all, fits)
}

// addVacancy may be called by several readers at once. Then only one range is kept.
func (k *knownRows) addVacancy(r rows.Range) {
	all := []rows.Range{r}
	if older := atomics.Load(&k.vacancies); older != nil {
		all = append(all, (*older)[:min(len(*older), maxVacancies-1)]...)
	}
	atomics.Store(&k.vacancies, &all)
}

// load returns a row, and asks the KV only if it must.
func (v *view) load(space string, key []byte) []byte {
	k := v.known[space]
	if k == nil {
		return v.read(space, key)
	}
	fill := k.cached.BeginFill()
	if k.lacks(key) {
		return nil
	}
	if value := k.cached.Get(key); value != nil {
		return value
	}
	value := v.read(space, key)
	if value == nil {
		if n := k.absent.Add(1); n <= maxVacancies || n%probeEvery == 0 {
			v.findVacancy(space, k, key)
		}
		return nil
	}
	if fill.Add(key, value, true); v.set.store.cacheHoldsAll() {
		v.readAhead(space, fill, key)
	}
	return value
}

// findVacancy remembers the range from an absent key to the next row.
func (v *view) findVacancy(space string, k *knownRows, absent []byte) {
	vacancy := rows.Range{Low: bytes.Clone(absent)}
	v.scan(space, vacancy, func(next, _ []byte) bool {
		vacancy.High = bytes.Clone(next)
		return false
	})
	if v.Err() == nil {
		k.addVacancy(vacancy)
	}
}

// readAhead caches the rows after a key. They cost little more than that one, so a cold cache fills many times faster, as after a change of the leader.
func (v *view) readAhead(space string, fill rowcache.Fill, key []byte) {
	count, size := 0, 0
	v.scan(space, rows.Range{}.Rest(key), func(key, value []byte) bool {
		fill.Add(key, value, false)
		count, size = count+1, size+len(key)+len(value)
		return count < aheadRows && size < aheadBytes && len(value) <= rowcache.MaxRowBytes
	})
}

// cacheHoldsAll reports whether the cache has room for all rows of the node.
func (s *Store) cacheHoldsAll() bool { return s.cache.Limit() >= 2*s.bytes.Load() }
