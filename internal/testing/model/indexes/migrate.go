package indexes

import (
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// migrations has a letter for each migration of the rows. One that changes the keys raises the Era of a row, which shifts all its keys. The model sees rows
// and keys without that, so its promises hold throughout.
type migrations string

const (
	changesKeys = "c"
	keepsKeys   = "k"
	keysPerEra  = 100
)

func (m migrations) era() int   { return strings.Count(string(m), changesKeys) }
func (m migrations) shift() int { return keysPerEra * m.era() }

func (m migrations) declare(table *group.TableOf[int, row]) {
	for i := range len(m) {
		group.MigrateRows(table, i+1, func(w row) (row, error) {
			w.Era += m[i:].era() // each migration leads to the newest version
			return w, nil
		})
	}
}

func (m migrations) declareSameKeys(of *group.GlobalIndexOf[int, row]) {
	if earlier := strings.TrimRight(string(m), keepsKeys); len(earlier) < len(m) {
		of.SameKeysSince(1 + len(earlier))
	}
}

// storedKeysOf is the same function in all builds, so only the version of the rows tells the fleet that the keys have changed.
func (x index) storedKeysOf(w row) []int {
	keys := x.keysOf(w)
	for i := range keys {
		keys[i] += keysPerEra * w.Era
	}
	return keys
}

func (b build) stored(w row) row {
	w.Era += b.Migrations.era()
	return w
}

func (b build) loaded(w row) row {
	w.Era -= b.Migrations.era()
	return w
}

// migrate deploys another migration on one node after another. Afterwards it may restore an object as it was before.
func (r *runner) migrate() {
	r.rest()
	var old *saved
	if r.random.IntN(3) == 0 {
		old = r.saveAny()
	}
	r.Wait(10 * time.Second) // until a rebuild has all its shards
	before, kind := r.allShards(), pick[migrations](r.random, changesKeys, keepsKeys)
	r.migrations += kind
	for _, node := range r.random.Perm(r.Nodes) {
		r.deploy(r.newest, node)
		wait := r.startCallers(allObjects, old != nil, pick(r.random, 0, time.Second))
		if r.random.IntN(4) == 0 {
			r.interrupt()
		}
		wait()
	}
	r.heal()
	for _, name := range r.allShards() {
		if kind == keepsKeys && !slices.Contains(before, name) {
			r.Fail("an index is built again despite SameKeysSince", "%s is none of %v", name, before)
		}
	}
	if old != nil {
		r.rest()
		r.replace(old)
	}
}
