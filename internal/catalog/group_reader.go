package catalog

import (
	"bufio"
	"bytes"
)

// parts are what a Group may share with others.
type parts struct {
	*Spec
	*Membership
	*Rare
}

// maxPartBytes is up to which length a groupReader remembers encoded parts.
const maxPartBytes = 1 << 10

// groupReader reads the groups of a snapshot. In a small fleet a million groups have only a few different parts, so it decodes the first ones
// only once. A node serves nobody before it has read all groups.
type groupReader struct {
	in     *bufio.Reader // of the coder
	shared *shared
	known  [32]encodedParts
	added  int
}

type encodedParts struct {
	parts
	encoded []byte
}

func (r *groupReader) read(c *coder, into **Group) {
	g := new(Group)
	*into = g
	g.ownFields(c)
	next, _ := r.in.Peek(maxPartBytes) // fewer at the end
	for _, known := range r.known[:r.added] {
		if bytes.HasPrefix(next, known.encoded) {
			g.Spec, g.Membership, g.Rare = known.Spec, known.Membership, known.Rare
			_, _ = r.in.Discard(len(known.encoded))
			return
		}
	}
	if g.partFields(c); c.err != nil {
		return
	}
	r.shared.share(g)
	if r.added < len(r.known) {
		if encoded, err := pack(g.partFields); err == nil && len(encoded) <= maxPartBytes {
			r.known[r.added] = encodedParts{parts{g.Spec, g.Membership, g.Rare}, encoded}
			r.added++
		}
	}
}
