package crashkv

import (
	"bytes"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
)

// Space follows Pebble at its worst. Every write takes space, also one that deletes, and only a compaction that Reclaim has asked for gives any back.
// A crash forgets those requests.

// Used returns the bytes of all files, including rows that were deleted or overwritten and are not compacted yet.
func (f *Folder) Used() (bytes int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, size := range f.files {
		bytes += size
	}
	return bytes
}

func (k *kv) Reclaim(r rows.Range) {
	f := k.folder
	f.mu.Lock()
	defer f.mu.Unlock()
	same := func(o rows.Range) bool { return bytes.Equal(o.Low, r.Low) }
	if f.Volume != nil && !slices.ContainsFunc(f.reclaims, same) {
		f.reclaims = append(f.reclaims, r)
	}
}

// Compact syncs, and carries out the requests of Reclaim. It returns how many bytes it has freed.
func (f *Folder) Compact() (freed int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.reclaims) == 0 {
		return 0
	}
	f.versions = []*tree{f.versions[len(f.versions)-1]}
	for set, size := range f.files {
		if !slices.ContainsFunc(f.reclaims, func(r rows.Range) bool { return contains(r, []byte(set)) }) {
			continue
		}
		live := int64(0)
		walk(f.versions[0], rows.Range{}.Prefix([]byte(set)), func(i item) bool {
			live += int64(len(i.key) + len(i.value))
			return true
		})
		f.files[set], freed = live, freed+size-live
	}
	f.reclaims = nil
	return freed
}

// fits reports whether the volume has room for a batch.
func (f *Folder) fits(b *batch) bool {
	if f.Volume == nil {
		return true
	}
	_, free := f.Volume()
	return b.bytes <= free
}

// store counts the bytes of a batch. It needs mu.
func (f *Folder) store(b *batch) {
	if f.Volume == nil || b.bytes == 0 {
		return
	}
	if f.files == nil {
		f.files = make(map[string]int64)
	}
	f.files[string(b.key[:rowstore.PrefixBytes])] += b.bytes
}
