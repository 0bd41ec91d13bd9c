package catalog

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"io"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
)

// The head is all of the state except the table of groups. It is encoded as a snapshot without groups, and without
// the numbers that change with every entry.

// headVersion must stay readable for subscribers of the previous release, so it does not follow snapshotVersion.
const headVersion = 18

type encodedHead struct {
	bytes  []byte
	digest uint64
}

func headOf(b []byte) *encodedHead {
	sum := sha256.Sum256(b)
	return &encodedHead{b, binary.LittleEndian.Uint64(sum[:])}
}

// changesOnlyTable reports whether a command leaves the head as it is, unless it drops a node. It need only know the
// frequent commands.
func changesOnlyTable(c Command) bool {
	switch c.(type) {
	case *BeginGroups, *beginAtHome, *AddGroup, *addAtHome, *AddGroups, *SetTargets, *Report, *Reports,
		*EndGroup, *DropEnded, *SetLife, *LingerForRejections, *PassTime, *LoadGroups, *ServeGroups:
		return true
	}
	return false
}

// encodeHead needs the lock for reading.
func (m *Machine) encodeHead() *encodedHead {
	h := atomics.Load(&m.head)
	if h == nil {
		var b bytes.Buffer
		_ = m.headImage().write(&b) // writing to memory does not fail
		h = headOf(b.Bytes())
		atomics.Store(&m.head, h)
	}
	return h
}

func (m *Machine) headImage() *image {
	var empty Machine
	empty.clear()
	img := empty.image()
	img.version, img.nextMember, img.origin, img.rewind = headVersion, m.nextMember, m.origin, m.rewind
	img.settings, img.drains, img.origin.gone = sortedSettings(m.settings), m.drains, nil
	for _, n := range m.sortedNodes() {
		img.nodes = append(img.nodes, &n)
	}
	for _, h := range m.sortedHistories() {
		policy := *h
		policy.Losses = nil // they name groups
		img.histories = append(img.histories, &policy)
	}
	return img
}

// replaceHead gives a view another head, and records which nodes have changed.
func (m *Machine) replaceHead(img *image, encoded *encodedHead) {
	before := m.nodes
	m.takeHead(img)
	atomics.Store(&m.head, encoded)
	for id, n := range m.nodes {
		if !n.equal(before[id]) {
			m.ring.node(id)
		}
	}
	for id := range before {
		if m.nodes[id] == nil {
			m.ring.node(id)
		}
	}
}

// equal compares two records. A process publishes only one build. other may be nil.
func (n *Node) equal(other *Node) bool {
	if other == nil {
		return false
	}
	same := *other
	same.Build, same.Types = n.Build, n.Types
	return same == *n
}

// WriteHead writes a snapshot that has no groups, for a recovery after all copies of the table were lost. Its
// RecoverCatalog must have a position with index 0. The node must have a view.
func (l *Local) WriteHead(w io.Writer) error {
	m := atomics.Load(&l.machine)
	m.mu.RLock()
	defer m.mu.RUnlock()
	img := m.headImage()
	img.time, img.nextGroup = m.time, m.nextGroup
	return img.write(w)
}
