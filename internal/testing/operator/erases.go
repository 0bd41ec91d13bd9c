package operator

import (
	"errors"
	"io"
	"path"

	"github.com/raftfleet/raftfleet/group"
)

// erase must keep all present data, and all history that it was not asked to drop.
func (r *run) erase() bool {
	args, s, history := []string{"erase", "-y"}, selection{prefix: oneOf(r, "", oneOf(r, tenants...))}, r.chance(60)
	if history {
		args = append(args, "--history")
	}
	if history && s.prefix != "" {
		args = append(args, "--prefix", s.prefix)
	}
	before, earlier := r.now, oneOf(r, r.readable()...)
	others := r.perhapsRacing(1, nil, func() { r.expect(r.ctl(args...), 0, "overwritten before .* is erased") })
	r.edited(r.now.after(others))
	if !history {
		return true
	}
	r.forget(s)
	for name, o := range earlier.data.migrated(earlier.version, r.version).past() {
		got, err := r.build[typeOf(name)].read.Call(r.ctx, r.anyNode(), name, group.AsOf(earlier.at))
		if !s.has(name) {
			r.must(err)
			r.same("the history that the erase must keep", world{name: got.past()}, world{name: o})
		} else if !o.empty() && !o.equal(before[name]) && !errors.Is(err, group.ErrNoHistory) {
			r.t.Fatalf("the history of %s was erased, but a read of its past gives %v, %v", name, got, err)
		}
	}
	if s.prefix == "" {
		r.checkLogs(before, others)
	}
	return true
}

// checkLogs fails if the log of a node has a text that was neither stored when the erase began, nor written since.
func (r *run) checkLogs(data world, since calls) {
	live := make(map[string]bool)
	for _, name := range keysOf(r.now) {
		for _, stored := range data[name].Rows {
			live[textMark.FindString(stored.Text)] = true
		}
		for _, c := range since.of(name) {
			for _, e := range c.Put {
				live[textMark.FindString(e.Text)] = true
			}
		}
	}
	for i, n := range r.nodes {
		files, err := n.log.List("wal")
		r.must(err)
		for _, name := range files {
			f, err := n.log.Open(path.Join("wal", name))
			r.must(err)
			content, err := io.ReadAll(io.NewSectionReader(f, 0, 1<<40))
			r.must(errors.Join(err, f.Close()))
			for _, mark := range textMark.FindAll(content, -1) {
				if !live[string(mark)] {
					r.t.Fatalf("after the erase, the file %s of node %d still has the deleted text %s", name, i, mark)
				}
			}
		}
	}
}
