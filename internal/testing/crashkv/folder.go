// Package crashkv is a rowstore.Folder in memory that crashes, fills up, is damaged and is set back when a test says so. It has no goroutines and
// draws no random numbers. Any goroutine may use it.
package crashkv

import (
	"bytes"
	"math/rand/v2"
	"sync"

	"github.com/google/btree"

	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
)

// Op is a call that changes the disk.
type Op struct {
	Kind       string // "write" or "sync"
	NeedsSpace bool   // deleting ranges does not
}

// Folder implements rowstore.Folder. Its zero value is empty, and has no faults.
type Folder struct {
	// Fault may fail an operation before it has any effect. An error other than store.ErrFull also ends the KV.
	Fault func(Op) error
	// Tight reports whether the volume has less than the reserve.
	Tight func() bool
	// Volume takes the place of Tight, and has the folder count its bytes: see Used. The free space must leave them out.
	Volume func() (total, free int64)

	mu       sync.Mutex
	versions []*tree     // the durable one, and one for each write since. None changes
	damage   *rows.Range // the keys that cannot be read

	files    map[string]int64 // bytes by set
	reclaims []rows.Range     // that wait for Compact
}

type item struct{ key, value []byte }

type tree = btree.BTreeG[item]

func newTree() *tree {
	return btree.NewG(8, func(a, b item) bool { return bytes.Compare(a.key, b.key) < 0 })
}

// Options returns those of a node with this folder. Its rows go to the disk with each change, after a few, or only if there are many.
func (f *Folder) Options(seed, node uint64) rowstore.Options {
	sizes := []int64{1, 1, 300, 1000, 3000, 64 << 10}
	return rowstore.Options{Folder: f, SpillBytes: sizes[rand.New(rand.NewPCG(seed, node)).IntN(len(sizes))]}
}

// Exists implements rowstore.Folder.
func (f *Folder) Exists() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.versions != nil
}

// Open implements rowstore.Folder.
func (f *Folder) Open(events rowstore.Events) (rowstore.KV, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.versions == nil {
		f.versions = []*tree{newTree()}
	}
	return &kv{folder: f, events: events}, nil
}

// SetAside implements rowstore.Folder.
func (f *Folder) SetAside(error) error {
	f.SetBack(new(Folder))
	return nil
}

// Space implements rowstore.Folder.
func (f *Folder) Space() (total, free int64) {
	if f.Volume != nil {
		return f.Volume()
	}
	if f.Tight != nil && f.Tight() {
		return 1 << 30, 0
	}
	return 0, 0
}

// Crash loses the last writes since Sync, and returns how many. It calls intN only if there are any.
func (f *Folder) Crash(intN func(int) int) (lost int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reclaims = nil
	if n := len(f.versions); n > 1 {
		lost = intN(n)
		f.versions = []*tree{f.versions[n-1-lost]}
		f.forgetDeletedDamage()
	}
	return lost
}

// Durable returns another folder with what the worst crash would leave.
func (f *Folder) Durable() *Folder {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.versions == nil {
		return new(Folder)
	}
	return &Folder{versions: []*tree{f.versions[0].Clone()}, damage: f.damage}
}

// SetBack replaces the contents by a result of Durable. No KV may be in use.
func (f *Folder) SetBack(to *Folder) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.versions, f.damage = to.versions, to.damage
}

// Sets returns the prefixes of the sets, in order.
func (f *Folder) Sets() (prefixes [][]byte) {
	for v, r := f.newest(), (rows.Range{}); ; {
		key := first(v.tree, r)
		if key == nil {
			return prefixes
		}
		prefixes, r = append(prefixes, key[:rowstore.PrefixBytes]), r.After(key[:rowstore.PrefixBytes])
	}
}

// Damage makes some adjacent keys of a set unreadable, until they are deleted. It replaces earlier damage.
func (f *Folder) Damage(set []byte, intN func(int) int) {
	keys := keysIn(f.newest().tree, rows.Range{}.Prefix(set))
	keys = keys[intN(len(keys)):]
	f.mu.Lock()
	defer f.mu.Unlock()
	f.damage = new(rows.Range{Low: keys[0]}.Through(keys[intN(len(keys))]))
}

// Damaged reports whether any key is unreadable.
func (f *Folder) Damaged() bool { return f.newest().damage != nil }

// forgetDeletedDamage needs mu.
func (f *Folder) forgetDeletedDamage() {
	if f.damage != nil && first(f.versions[len(f.versions)-1], *f.damage) == nil {
		f.damage = nil
	}
}

func (f *Folder) newest() version {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.versions == nil {
		return version{tree: newTree()}
	}
	return version{tree: f.versions[len(f.versions)-1], damage: f.damage}
}
