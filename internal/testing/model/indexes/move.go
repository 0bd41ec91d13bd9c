package indexes

import (
	"context"
	"slices"
)

// move looks up a code and gives it to another object, or swaps two codes. One transaction or function deletes the
// old rows and then puts the new ones.
func (c caller) move(ctx context.Context, n Node, p *program) {
	x, t := p.unique()[0], new(call)
	var found []hit
	for _, key := range c.Perm(c.Keys)[:min(c.Keys, 4)] {
		h, exists, err := p.readers[x].get(ctx, n.Node, key+1)
		if err != nil {
			return
		}
		if exists && slices.Contains(c.objects, h.object) {
			found = append(found, h)
		}
	}
	if found = found[:min(len(found), 1+c.IntN(2))]; len(found) == 0 {
		return
	}
	for _, h := range found {
		t.changes = append(t.changes, c.newChange(h.object, row{ID: h.row.ID}))
		t.frees = append(t.frees, place{h.object, h.row.ID})
	}
	for i, h := range found {
		to := place{pick(c.Rand, c.objects...), 1 + c.IntN(slots-1)}
		if len(found) == 2 {
			to = t.frees[1-i]
		}
		ch := c.newChange(to.object)
		ch.edits = []edit{{row: row{ID: to.slot, Code: h.row.Code, Rank: h.row.Rank, Made: ch.id}}}
		t.changes = append(t.changes, ch)
	}
	if c.chance(50) {
		for _, ch := range t.changes {
			t.script = append(t.script, instruction{change: ch})
			if c.chance(30) {
				t.script = append(t.script, instruction{lookup: lookup{index: x, key: x.keysOf(found[0].row)[0]}})
			}
		}
	}
	if c.write(ctx, n, p, t) == nil {
		c.Counts[[]string{"moves", "swaps"}[len(found)-1]]++
	}
}
