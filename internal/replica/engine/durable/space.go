package durable

import (
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// RowBytes returns the size of a member's rows on disk.
func (d *Disk) RowBytes(g ident.GroupID, id ident.MemberID) int64 {
	own, _ := d.Rows.Bytes(store.Key{Group: g, Member: id})
	return own
}

// AllRowBytes returns the bytes of all members with rows on disk. Call it before you open a view of the members, which holds up loads.
func (d *Disk) AllRowBytes() map[store.Key]int64 {
	all := make(map[store.Key]int64)
	for _, k := range d.Rows.Members() {
		all[k] = d.RowBytes(k.Group, k.Member)
	}
	return all
}

// LargeLogs returns the members with the most log, if their entries take a noticeable part of the space that tables leave free.
func (d *Disk) LargeLogs() []wal.Member {
	space, err := d.Log.Space()
	reserve := rowstore.Reserve(space.Total)
	if err != nil || space.Log <= reserve/4 {
		return nil
	}
	heaviest, bytes := d.Log.Heaviest(), int64(0)
	for _, k := range heaviest {
		bytes += d.Log.Bytes(k)
	}
	if bytes <= reserve/64 {
		return nil
	}
	return heaviest
}
