package catalog

import (
	"encoding/binary"
	"hash/maphash"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/placement"
)

// The value of a group's row consists of varints. Snapshots store it, so a change needs a new format of snapshots.
//
//	nodes       their length in bytes, then the number of each node that the row mentions
//	membership  its length in bytes, flags, Target, Preferred, and the parts that the flags announce
//	own fields  flags, Created, and the parts that the flags announce
//
// The membership refers to a node by its position among the row's nodes, from 1. So only the first part depends on how
// a table has numbered the nodes.

// The flags of a membership.
const (
	hasFirst = 1 << iota
	hasConfigured
	hasProgress // other than that of a new group
)

// The flags of the own fields.
const (
	hasMoved = 1 << iota
	hasCooldown
	hasRare
	isLoaded
	isBack
	isUnconfirmed
	mayLackState
	onlyRejections
)

func flag(bit uint64, set bool) uint64 { return bit * uint64(binfmt.ByteOf(set)) }

// common is what a row shares with many others.
type common struct {
	spec      *Spec
	recovered string // the beginning of Rare.Recovered
}

// splitRecovered separates what all groups of one restore have in common.
func splitRecovered(text string) (shared, own string) {
	const before = " group "
	if at := strings.LastIndex(text, before); at >= 0 {
		return text[:at+len(before)], text[at+len(before):]
	}
	return text, ""
}

// firstProgress returns the progress of a new group.
func firstProgress(members int) Progress {
	next := uint64(members) + 1
	return Progress{Epoch: 1, Settled: 1, SettledNext: next, NextMember: next}
}

// A rowWriter encodes records, and numbers the nodes in them. It needs the lock for writing.
type rowWriter struct {
	rowReader
	numbers map[ident.NodeID]uint64

	mentioned   []ident.NodeID // by the row that is being written
	value, part []byte
}

func newRowWriter() rowWriter {
	return rowWriter{rowReader: rowReader{known: new(knownMemberships)}, numbers: make(map[ident.NodeID]uint64)}
}

func (w *rowWriter) number(node ident.NodeID) uint64 {
	n, known := w.numbers[node]
	if !known {
		n = uint64(len(w.nodes))
		w.numbers[node], w.nodes = n, append(w.nodes, node)
	}
	return n
}

func (w *rowWriter) position(node ident.NodeID) uint64 {
	if node != 0 && !slices.Contains(w.mentioned, node) {
		w.mentioned = append(w.mentioned, node)
	}
	return uint64(1 + slices.Index(w.mentioned, node))
}

// write returns the row of a group. Its value is valid until the next call.
func (w *rowWriter) write(g *Group) rowContent {
	w.mentioned = w.mentioned[:0]
	w.part = w.appendMembership(w.part[:0], g.Membership)
	end := len(w.part)
	for _, node := range w.mentioned {
		w.part = binary.AppendUvarint(w.part, w.number(node))
	}
	shared, own := splitRecovered(g.Recovered)
	w.value = binfmt.AppendBytes(binfmt.AppendBytes(w.value[:0], w.part[end:]), w.part[:end])
	w.value = appendOwn(w.value, g, own)
	return rowContent{ID: g.ID, Shared: common{g.Spec, shared}, Value: w.value}
}

func (w *rowWriter) appendMembers(b []byte, members []Member) []byte {
	b = binary.AppendUvarint(b, uint64(len(members)))
	for _, m := range members {
		b = binfmt.AppendNumbers(b, uint64(m.ID), w.position(m.Node))
	}
	return b
}

func (w *rowWriter) appendMembership(b []byte, m *Membership) []byte {
	first := firstProgress(len(m.Target))
	flags := flag(hasFirst, !slices.Equal(m.First(), m.Target)) |
		flag(hasConfigured, !slices.Equal(m.Configured(), m.Target)) | flag(hasProgress, !m.Progress.equal(&first))
	b = w.appendMembers(binary.AppendUvarint(b, flags), m.Target)
	b = binary.AppendUvarint(b, w.position(m.Preferred))
	if flags&hasFirst != 0 {
		b = w.appendMembers(b, m.First())
	}
	if flags&hasConfigured != 0 {
		b = w.appendMembers(b, m.Configured())
	}
	if flags&hasProgress != 0 {
		b = binfmt.AppendNumbers(b, m.Epoch, m.Epoch-m.Settled, m.NextMember, m.NextMember-m.SettledNext,
			uint64(m.Cause.Kind)<<1|flag(1, m.Cause.ByOperator), w.position(m.Cause.From), w.position(m.Cause.To))
		b = w.appendMembers(b, m.Named)
	}
	return b
}

func appendOwn(b []byte, g *Group, recovered string) []byte {
	flags := flag(hasMoved, g.Since != g.Created || g.ConfiguredIndex != 1) | flag(hasCooldown, g.CooldownUntil != 0) |
		flag(hasRare, *g.Rare != *usual) | flag(isLoaded, g.Loaded) | flag(isBack, g.Back) |
		flag(isUnconfirmed, g.Unconfirmed) | flag(mayLackState, g.MayLackState) |
		flag(onlyRejections, g.OnlyRejections)
	b = binfmt.AppendNumbers(b, flags, uint64(g.Created))
	if flags&hasMoved != 0 {
		b = binfmt.AppendNumbers(b, uint64(g.Since-g.Created), g.ConfiguredIndex)
	}
	if flags&hasCooldown != 0 {
		b = binary.AppendVarint(b, g.CooldownUntil-g.Since)
	}
	if flags&hasRare != 0 {
		b = binfmt.AppendNumbers(b, uint64(g.Failures), uint64(g.Phase), g.PhaseEpoch, uint64(g.PhaseSince), g.Life,
			uint64(g.Replaces), g.ReplacesEpoch)
		b = binfmt.AppendStrings(b, recovered)
	}
	return b
}

// mentions reports whether the value of a row has a node whose number is wanted.
func mentions(value []byte, wanted []bool) bool {
	r := binfmt.Reader{Rest: value}
	for nodes := (binfmt.Reader{Rest: r.Next()}); len(nodes.Rest) > 0; {
		if wanted[nodes.Uvarint()] {
			return true
		}
	}
	return false
}

// A rowReader decodes the rows of one table. Any goroutine may use a copy of it, for the rows that were written before.
type rowReader struct {
	nodes []ident.NodeID // by number; it only grows
	known *knownMemberships
}

// knownMemberships is a cache. A small fleet has few different memberships, so its reads seldom decode one.
type knownMemberships [1 << 11]atomics.Pointer[decodedMembership]

// A decodedMembership has all parts of the usual membership in one allocation.
type decodedMembership struct {
	Membership
	progress Progress
	members  [3]Member
	encoded  string
}

var hashSeed = maphash.MakeSeed()

// read fills in a record. It returns false for a malformed row, which only a snapshot can have.
func (s rowReader) read(g *Group, name string, row rowContent) bool {
	r := binfmt.Reader{Rest: row.Value}
	nodes, membership := r.Next(), r.Next()
	if r.Failed {
		return false
	}
	encoded := row.Value[:len(row.Value)-len(r.Rest)]
	place := &s.known[maphash.Bytes(hashSeed, encoded)%uint64(len(s.known))]
	m := atomics.Load(place)
	if m == nil || m.encoded != string(encoded) {
		m = &decodedMembership{encoded: string(encoded)}
		if !s.readMembership(m, nodes, membership) {
			return false
		}
		atomics.Store(place, m)
	}
	*g = Group{ID: row.ID, Name: name, ConfiguredIndex: 1, Spec: row.Shared.spec, Membership: &m.Membership, Rare: usual}
	readOwn(&r, g, row.Shared.recovered)
	return !r.Failed && len(r.Rest) == 0 && len(g.Recovered) <= MaxReason
}

func readOwn(r *binfmt.Reader, g *Group, recovered string) {
	flags := r.Uvarint()
	g.Created = int64(r.Uvarint())
	g.Since = g.Created
	if flags&hasMoved != 0 {
		g.Since, g.ConfiguredIndex = g.Created+int64(r.Uvarint()), r.Uvarint()
	}
	if flags&hasCooldown != 0 {
		g.CooldownUntil = g.Since + r.Varint()
	}
	if flags&hasRare != 0 {
		g.Rare = &Rare{
			Failures: int(r.Uvarint()), Phase: Phase(r.Uvarint()), PhaseEpoch: r.Uvarint(), PhaseSince: int64(r.Uvarint()),
			Life: r.Uvarint(), Replaces: ident.GroupID(r.Uvarint()), ReplacesEpoch: r.Uvarint(),
			Recovered: recovered + string(r.Next()), Loaded: flags&isLoaded != 0, Back: flags&isBack != 0,
			Unconfirmed: flags&isUnconfirmed != 0, MayLackState: flags&mayLackState != 0,
			OnlyRejections: flags&onlyRejections != 0,
		}
	}
}

type membershipReader struct {
	binfmt.Reader
	nodes []ident.NodeID // by position
}

func (r *membershipReader) node() ident.NodeID {
	if at := r.Uvarint(); at < uint64(len(r.nodes)) {
		return r.nodes[at]
	}
	r.Failed = true
	return 0
}

// members reads a list into space, if that is large enough.
func (r *membershipReader) members(space []Member, limit uint64) []Member {
	n := r.Uvarint()
	r.Failed = r.Failed || n > limit
	if n == 0 || r.Failed {
		return nil
	}
	space = slices.Grow(space, int(n))
	for range n {
		space = append(space, Member{ID: ident.MemberID(r.Uvarint()), Node: r.node()})
	}
	return slices.Clip(space)
}

func (s rowReader) readMembership(m *decodedMembership, nodes, b []byte) bool {
	r := membershipReader{binfmt.Reader{Rest: nodes}, make([]ident.NodeID, 1, 8)}
	for len(r.Rest) > 0 {
		number := r.Uvarint()
		if r.Failed || number >= uint64(len(s.nodes)) {
			return false
		}
		r.nodes = append(r.nodes, s.nodes[number])
	}
	r.Rest = b
	flags := r.Uvarint()
	m.Target, m.Preferred = r.members(m.members[:0], MaxMembers), r.node()
	m.Progress, m.progress = &m.progress, firstProgress(len(m.Target))
	if flags&hasFirst != 0 {
		m.first = new(r.members(nil, MaxMembers))
	}
	if flags&hasConfigured != 0 {
		m.configured = new(r.members(nil, MaxMembers))
	}
	if flags&hasProgress != 0 {
		epoch, unsettled, next, added, cause := r.Uvarint(), r.Uvarint(), r.Uvarint(), r.Uvarint(), r.Uvarint()
		m.progress = Progress{
			Epoch: epoch, Settled: epoch - unsettled, NextMember: next, SettledNext: next - added,
			Cause: placement.Cause{Kind: placement.Kind(cause >> 1), ByOperator: cause&1 != 0, From: r.node(), To: r.node()},
			Named: r.members(nil, MaxNodes),
		}
	}
	return !r.Failed && len(r.Rest) == 0
}
