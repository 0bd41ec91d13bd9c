package operator

import (
	"errors"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// The application has two types with the same code, and each tenant has objects of both. An object's name is like a/wallet7.
var (
	typeNames = []string{"card", "wallet"}
	tenants   = []string{"a/", "b/"}
)

func typeOf(name string) string   { return strings.TrimRight(name[len("a/"):], "0123456789") }
func tenantOf(name string) string { return name[:len("a/")] }

// Each version of the application has a migration that multiplies Quota and Amount by 10.
type (
	state struct{ Cents, Quota int64 }

	entry struct {
		ID      uint64
		Amount  int64
		Text    string
		Entered time.Time
	}
)

// factor is what the migrations between two versions multiply by.
func factor(from, to int) int64 {
	if from == to {
		return 1
	}
	return 10 * factor(from+1, to)
}

// A change is the argument of the only command, which also adds a receipt to the object's stream.
type change struct {
	Cents  int64
	Put    []entry
	Delete []uint64
	End    bool
}

type objectType struct {
	group.Type
	change *group.Operation[state, change, group.None]
	read   *group.Operation0[state, object]
	// These are nil in a run without global indexes.
	byText   *group.GlobalIndexOf[string, entry]
	byAmount *group.GlobalIndexOf[int64, entry]
}

// A build has the types of one version, by name.
type build map[string]objectType

const window = 24 * time.Hour

func (r *run) newBuild(version int, keep time.Duration) build {
	b := make(build)
	for _, name := range typeNames {
		b[name] = defineType(name, version, keep, r.indexed())
	}
	return b
}

func defineType(name string, version int, keep time.Duration, indexed bool) objectType {
	d := group.DefineObject(name, func() *state { return new(state) }).OnDemand(group.OnDemand{}).KeepHistory(keep)
	entries := group.Table(d, "entries", func(e entry) uint64 { return e.ID }).KeyFields("ID")
	receipts := group.Stream[int64](d, "receipts")
	for old := 1; old < version; old++ {
		by := factor(old, version)
		group.Migrate(d, old, func(s *state) (*state, error) { return &state{s.Cents, s.Quota * by}, nil })
		group.MigrateRows(entries, old, func(e entry) (entry, error) { return entry{e.ID, e.Amount * by, e.Text, e.Entered}, nil })
	}
	apply := func(m group.Meta, s *state, c change) (group.None, error) {
		s.Cents += c.Cents
		_, err := receipts.In(m).Append(c.Cents)
		for _, e := range c.Put {
			err = errors.Join(err, entries.In(m).Put(e))
		}
		for _, id := range c.Delete {
			_, notDeleted := entries.In(m).Delete(id)
			err = errors.Join(err, notDeleted)
		}
		if c.End {
			group.End(m)
		}
		return group.None{}, err
	}
	read := func(m group.Meta, s *state) (object, error) {
		last, err := receipts.In(m).Last()
		o := object{State: *s, Receipts: int(last.Number), Rows: make(map[uint64]row)}
		for e, unread := range entries.In(m).All() {
			o.Rows[e.ID], err = rowOf(e), errors.Join(err, unread)
		}
		return o, err
	}
	t := objectType{Type: d, change: group.CommandWithMeta(d, "change", apply), read: group.Query0WithMeta(d, "read", read)}
	if indexed {
		t.byText = group.GlobalIndex(entries, "text", func(e entry) string { return e.Text }).Unique().Where(func(e entry) bool { return isKey(e.Text) }).Shards(2)
		t.byAmount = group.GlobalIndex(entries, "amount", func(e entry) int64 { return e.Amount }).Shards(2)
	}
	return t
}
