package fleet

import (
	"path/filepath"

	"github.com/raftfleet/raftfleet/internal/deps"
	"github.com/raftfleet/raftfleet/internal/rowstore"
	"github.com/raftfleet/raftfleet/internal/rowstore/pebblekv"
	"github.com/raftfleet/raftfleet/internal/starts"
)

// rowOptions says where the node keeps large tables.
func (n *Node) rowOptions(parts *deps.Node) rowstore.Options {
	o := rowstore.Options{CopyRate: n.cfg.CopyRate, CacheBytes: n.cfg.MemberMemory / 4}
	if !n.cfg.InMemory {
		o.Folder = &pebblekv.Folder{Dir: filepath.Join(n.cfg.DataDir, "rows"), CacheBytes: o.CacheBytes, Log: n.log, MayRebuild: func() bool {
			others, err := starts.CountPeers(n.store)
			return err == nil && others >= 2
		}}
	}
	if parts.Rows != nil {
		return parts.Rows(o)
	}
	return o
}
