package catalog

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

const (
	snapshotVersion = 19
	// versionWithoutRejections is the format of release 7. It is written until a group has had Rare.OnlyRejections.
	versionWithoutRejections = 18
	// versionWithoutSubscribers is the format of release 6. It is written until the cluster version has risen.
	versionWithoutSubscribers = 17
	// versionWithoutHomes is the format of release 5. It is written until a group has had a home, see SetHomes.
	versionWithoutHomes = 16
	// versionWithoutHistory is the format of release 4. It is written until a type keeps history, see SetHistory.
	versionWithoutHistory = 15
	// versionWithoutLives is the format of release 3. It is written until a group has lingered or a node was drained, see SetLife and SetDrain.
	versionWithoutLives = 14
	// versionWithoutBuilds is the format of release 2. It is written until a node has published its build, see SetBuild.
	versionWithoutBuilds = 13
)

// image is a copy of the state at one index. The machine can change meanwhile.
type image struct {
	index, nextGroup, nextMember uint64
	time                         int64
	version                      uint64
	origin                       origin
	nodes                        []*Node     // by identifier
	groups                       groupList   // of an image that will be written
	table                        *groupTable // of one that was read
	apart                        []*Group    // by identifier
	apartTree                    groupTree
	ended                        []*Ended  // by time; only of an image that was read
	endedTree                    endedTree // the ended groups of an image that will be written
	unusedList                   rowList   // of an image that will be written
	unused                       rowTable  // of one that was read
	settings                     []setting // by key
	drains                       []drain
	histories                    []*History // by type
	rewind                       Rewind
	hasHomes                     bool
	shared                       shared // of an image that was read: the parts that its groups share
}

// Snapshot copies the current state. The returned function writes the copy. It may be called
// several times, later, and from any goroutine. Equal states are written as equal bytes.
func (m *Machine) Snapshot() func(io.Writer) error {
	return m.image().write
}

func (m *Machine) image() *image {
	m.mu.Lock() // cloning a tree marks both sides as shared, which is a write
	defer m.mu.Unlock()
	img := &image{index: m.index, time: m.time, nextGroup: m.nextGroup, nextMember: m.nextMember, origin: m.origin, groups: m.groups.clone(), apartTree: m.apart.Clone(),
		endedTree: m.ended.Clone(), unusedList: m.unused.Clone(),
		settings: sortedSettings(m.settings), drains: slices.Clone(m.drains)}
	img.nodes = slices.SortedFunc(maps.Values(m.nodes), func(a, b *Node) int { return cmp.Compare(a.ID, b.ID) })
	img.histories, img.rewind = m.sortedHistories(), m.rewind
	img.version, img.hasHomes = versionWithoutBuilds, m.hasHomes
	if m.hasRejections {
		img.version = snapshotVersion
	} else if m.inRows {
		img.version = versionWithoutRejections
	} else if m.hasHomes {
		img.version = versionWithoutSubscribers
	} else if len(m.histories) > 0 || m.rewind.Number != 0 {
		img.version = versionWithoutHomes
	} else if m.hasLives {
		img.version = versionWithoutHistory
	} else if hasBuilds(img.nodes) {
		img.version = versionWithoutLives
	}
	return img
}

func (img *image) write(w io.Writer) error {
	out := bufio.NewWriter(w)
	c := &coder{enc: msgpack.NewEncoder(out)}
	img.head(c)
	list(c, &img.nodes, MaxNodes, record[Node])
	img.writeGroups(c)
	writeTree(c, img.apartTree.Len(), img.apartTree.Ascend)
	writeTree(c, img.endedTree.Len(), img.endedTree.Ascend)
	img.writeUnused(c)
	img.tail(c)
	if c.err == nil {
		c.err = out.Flush()
	}
	if c.err != nil {
		return fmt.Errorf("catalog: write snapshot: %w", c.err)
	}
	return nil
}

func writeTree[T fielder](c *coder, n int, ascend func(yield func(T) bool)) {
	c.count(&n, maxListed)
	ascend(func(one T) bool {
		one.fields(c)
		return c.err == nil
	})
}

func (img *image) read(r io.Reader) error {
	in := bufio.NewReaderSize(r, 4<<10) // the decoder reads from it without a buffer of its own
	c := &coder{dec: msgpack.NewDecoder(in)}
	img.head(c)
	list(c, &img.nodes, MaxNodes, record[Node])
	img.readGroups(c)
	list(c, &img.apart, maxListed, record[Group])
	list(c, &img.ended, maxListed, record[Ended])
	img.readUnused(c)
	img.tail(c)
	c.end(in)
	return c.err
}

func (img *image) head(c *coder) {
	if c.uint(&img.version); c.err == nil && (img.version > snapshotVersion || img.version < versionWithoutBuilds) {
		c.err = fmt.Errorf("%w: it has format %d, this program reads %d to %d: use the program version that wrote it", ErrVersion, img.version, versionWithoutBuilds, snapshotVersion)
	}
	c.uint(&img.index)
	c.int64(&img.time)
	c.uint(&img.nextGroup)
	c.uint(&img.nextMember)
	img.origin.fields(c)
}

func (img *image) tail(c *coder) {
	list(c, &img.settings, MaxSettings, func(c *coder, s *setting) { s.fields(c) })
	if c.err == nil && img.version > versionWithoutBuilds {
		img.builds(c)
	}
	if img.version > versionWithoutLives {
		list(c, &img.drains, maxDrains, drainFields)
	}
	if img.version > versionWithoutHistory {
		list(c, &img.histories, maxHistories, record[History])
		img.rewind.fields(c)
	}
	if img.version > versionWithoutSubscribers {
		c.bool(&img.hasHomes)
	}
}

// record visits the record that *p points to. When reading, it first creates the record.
func record[T any, P interface {
	*T
	fielder
}](c *coder, p *P) {
	if *p == nil {
		*p = new(T)
	}
	(*p).fields(c)
}

// Restore replaces the state by one that Snapshot wrote. The error is ErrCorrupt, ErrVersion or
// that of r. After an error the state is unchanged.
func (m *Machine) Restore(r io.Reader) error {
	img, err := readImage(r)
	if err != nil {
		return fmt.Errorf("catalog: read snapshot: %w", err)
	}
	next := new(Machine) // readers must not wait while the tables of very many groups are built
	next.take(img)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tables = next.tables
	atomics.Store(&m.head, nil)
	atomics.Store(&m.builds, atomics.Load(&next.builds))
	atomics.Store(&m.published, atomics.Load(&next.published))
	atomics.Store(&m.follow, atomics.Load(&next.follow))
	m.ring.reset(m.index)
	if m.journal != nil {
		m.restartJournal()
	}
	m.announce()
	return nil
}

// readImage reads and checks what image.write wrote.
func readImage(r io.Reader) (*image, error) {
	img := new(image)
	source := &errorKeeper{r: r}
	err := img.read(source)
	switch {
	case source.err != nil:
		return nil, source.err
	case errors.Is(err, ErrVersion) || errors.Is(err, ErrCorrupt):
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if err := img.check(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return img, nil
}

// take replaces the whole state.
func (m *Machine) take(img *image) {
	m.clear()
	m.shared, m.hasLives = img.shared, img.version > versionWithoutLives
	m.hasHomes, m.inRows = img.hasHomes || img.version == versionWithoutSubscribers, img.hasRows()
	m.hasRejections = img.version > versionWithoutRejections
	m.index, m.seen, m.time, m.nextGroup = img.index, img.index, img.time, img.nextGroup
	m.takeHead(img)
	m.enterTable(img.table)
	for _, g := range img.apart {
		m.enterGroup(g)
	}
	for _, e := range img.ended {
		m.enterEnded(e)
	}
	m.unused = img.unused
	for row := range m.unused.After("") {
		m.countUnused(row.Shared.spec.Type, 1)
	}
}

// takeHead replaces all that is not a part of the table.
func (m *Machine) takeHead(img *image) {
	m.nextMember, m.origin = img.nextMember, img.origin
	m.nodes, m.settings = make(map[ident.NodeID]*Node), make(map[string]string)
	atomics.Store(m.names, nil)
	for _, n := range img.nodes {
		m.nodes[n.ID] = n
	}
	m.histories, m.rewind = make(map[string]*History), img.rewind
	for _, h := range img.histories {
		m.histories[h.Type] = h
	}
	atomics.Store(&m.published, new(m.histories))
	m.drains = img.drains
	for _, d := range m.drains {
		if n := m.nodes[d.node]; n != nil {
			n.DrainedAt = d.at
		}
	}
	m.buildsChanged()
	for _, s := range img.settings {
		m.settings[s.key] = s.value
	}
	m.publishFollowRules()
}

// check verifies the invariants on which the machine relies.
func (img *image) check() error {
	ids := make([]ident.GroupID, 0, len(img.apart)+len(img.ended))
	for _, g := range img.apart {
		ids = append(ids, g.ID)
	}
	for _, e := range img.ended {
		ids = append(ids, e.ID)
	}
	slices.Sort(ids)
	for i, id := range ids {
		if i > 0 && id == ids[i-1] || uint64(id) >= img.nextGroup || id <= ident.Catalog || img.table.rows.HasID(id) {
			return errWrongID(id)
		}
	}
	ascend := slices.IsSortedFunc(img.nodes, func(a, b *Node) int { return order(a.ID, b.ID) }) &&
		slices.IsSortedFunc(img.ended, compareEnded) &&
		slices.IsSortedFunc(img.apart, func(a, b *Group) int { return order(a.ID, b.ID) }) &&
		slices.IsSortedFunc(img.histories, func(a, b *History) int { return order(a.Type, b.Type) }) &&
		slices.IsSortedFunc(img.settings, func(a, b setting) int { return order(a.key, b.key) })
	if !ascend {
		return errOutOfOrder
	}
	if slices.ContainsFunc(img.apart, func(g *Group) bool { return g.Phase.named() }) {
		return errWrongList
	}
	if name, found := img.usedAndUnused(); found {
		return fmt.Errorf("group %q is listed as used and as unused", name)
	}
	for _, n := range img.nodes {
		if n.ID == 0 || !n.State.Valid() || uint64(n.Member) >= img.nextMember {
			return fmt.Errorf("node %s is in state %s with member %s", n.ID, n.State, n.Member)
		}
	}
	return nil
}

// usedAndUnused returns a name that is in both lists. It goes through the shorter one.
func (img *image) usedAndUnused() (name string, found bool) {
	if img.unused.Len() < img.table.count() {
		return nameInBoth(img.unused.rowList, img.table.rows.rowList)
	}
	return nameInBoth(img.table.rows.rowList, img.unused.rowList)
}

func nameInBoth(a, b rowList) (name string, found bool) {
	for row := range a.After("") {
		if b.Has(row.Name()) {
			return row.Name(), true
		}
	}
	return "", false
}

// order is like cmp.Compare, but treats equal neighbors as out of order.
func order[T cmp.Ordered](a, b T) int {
	if a == b {
		return -1
	}
	return cmp.Compare(a, b)
}

// errorKeeper remembers the error of a reader, to distinguish it from invalid data.
type errorKeeper struct {
	r   io.Reader
	err error
}

func (k *errorKeeper) Read(p []byte) (int, error) {
	n, err := k.r.Read(p)
	if err != nil && err != io.EOF {
		k.err = err
	}
	return n, err
}
