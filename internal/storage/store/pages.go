package store

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"sync"

	"github.com/edsrzf/mmap-go"
)

// bbolt does not check the pages of its file. If a damaged page hides a member's record, the
// node forgets that member and its vote. If a page in use is listed as free, bbolt overwrites
// it. If pages refer to each other in a cycle, bbolt follows them forever. So all pages are
// checked once, before bbolt reads or writes a record.
//
// A page has a header (id 8, flags 2, count 2, overflow 4) and a table of elements of
// 16 bytes each. Their keys and values follow, in order and without gaps.
const (
	branchPage   = 0x01
	leafPage     = 0x02
	freelistPage = 0x10

	pageHeader   = 16
	pageElement  = 16
	bucketHeader = 16 // of a bucket in a leaf: root page 8, sequence 8
)

// pageChecker panics when it finds damage. A damaged length or offset can also cause a panic
// of the runtime. It must run within guard.
type pageChecker struct {
	file     io.ReaderAt
	pageSize uint64
	seen     []bool   // pages that are in use or free
	spare    [][]byte // memory for one page each

	leaves []keyRange // by page, see findLeaves
}

// checkPages checks the database as the last transaction left it.
func checkPages(file *os.File, fileSize int64, pageSize int, lastTransaction int) {
	c := pageChecker{file: file, pageSize: uint64(pageSize)}
	meta := c.read(uint64(lastTransaction%2), 1)[pageHeader:]
	root, freelist, end := native.Uint64(meta[16:]), native.Uint64(meta[32:]), native.Uint64(meta[40:])
	if end > uint64(fileSize)/c.pageSize {
		panic(fmt.Sprintf("the file has %d bytes, and needs %d pages", fileSize, end))
	}
	c.seen = make([]bool, end)
	c.seen[0], c.seen[1] = true, true // the meta pages
	c.leaves = make([]keyRange, end)
	c.findLeaves(file)
	c.tree(root, nil, nil)
	c.freelist(freelist)
	for id, seen := range c.seen {
		if !seen {
			panic(fmt.Sprintf("page %d is neither in use nor free", id))
		}
	}
}

var native = binary.NativeEndian

func (c *pageChecker) read(id, pages uint64) []byte {
	var b []byte
	if last := len(c.spare) - 1; pages == 1 && last >= 0 {
		b, c.spare = c.spare[last], c.spare[:last]
	} else {
		b = make([]byte, pages*c.pageSize)
	}
	if _, err := c.file.ReadAt(b, int64(id*c.pageSize)); err != nil {
		panic(err)
	}
	return b
}

// keyRange has the first and the last key of a sound leaf of members or of their snapshots.
type keyRange struct {
	first, last [keyBytes]byte
	found       bool // otherwise the page may be anything
}

// leafSearches is how many parts of the file findLeaves reads at a time.
const leafSearches = 4

// findLeaves goes through each part of the file from front to back, and notes the pages that look like such leaves.
// Nearly all are. In the order of the tree, each would take a read of its own, and a disk that has just started would
// need minutes for those of a million members. It maps the file, because it needs only a few bytes of each page.
//
// It skips a page that cannot be read, since that may be a free one. tree reads the pages that are left.
func (c *pageChecker) findLeaves(file *os.File) {
	mapped, err := mmap.MapRegion(file, len(c.seen)*int(c.pageSize), mmap.RDONLY, 0, 0)
	if err != nil {
		return
	}
	defer mapped.Unmap()
	var searches sync.WaitGroup
	pages := uint64(len(c.seen))
	for part := range uint64(leafSearches) {
		searches.Go(func() {
			for id, end := pages*part/leafSearches, pages*(part+1)/leafSearches; id < end; id++ {
				_ = guard(func() error {
					for ; id < end; id++ {
						c.leaves[id] = plainLeaf(id, mapped[id*c.pageSize:][:c.pageSize])
					}
					return nil
				})
			}
		})
	}
	searches.Wait()
}

// plainLeaf finds the keys of a page if it is a sound leaf without overflow and buckets, whose keys all have keyBytes.
func plainLeaf(id uint64, b []byte) (keys keyRange) {
	count := int(native.Uint16(b[10:]))
	next := pageHeader + count*pageElement
	if native.Uint64(b) != id || native.Uint16(b[8:]) != leafPage || count == 0 || native.Uint32(b[12:]) != 0 || next > len(b) {
		return keys
	}
	for i := range count {
		at := pageHeader + i*pageElement
		word := func(i int) int64 { return int64(native.Uint32(b[at+4*i:])) }
		if word(0) != 0 || int64(at)+word(1) != int64(next) || word(2) != keyBytes || int64(next)+keyBytes+word(3) > int64(len(b)) {
			return keys
		}
		key := b[next:][:keyBytes]
		if i == 0 {
			copy(keys.first[:], key)
		} else if bytes.Compare(key, keys.last[:]) <= 0 {
			return keys
		}
		copy(keys.last[:], key)
		next += keyBytes + int(word(3))
	}
	keys.found = true
	return keys
}

func (c *pageChecker) mark(id uint64) {
	if c.seen[id] {
		panic(fmt.Sprintf("page %d is used twice", id))
	}
	c.seen[id] = true
}

// page returns a page with its overflow.
func (c *pageChecker) page(id uint64) []byte {
	c.mark(id)
	b := c.read(id, 1)
	if own := native.Uint64(b); own != id {
		panic(fmt.Sprintf("page %d says that it is page %d", id, own))
	}
	overflow := uint64(native.Uint32(b[12:]))
	if overflow == 0 {
		return b
	}
	for i := range overflow {
		c.mark(id + 1 + i)
	}
	return c.read(id, 1+overflow)
}

// tree checks the pages from id on. Their keys are at least low and below high.
func (c *pageChecker) tree(id uint64, low, high []byte) {
	keys := &c.leaves[id]
	inOrder := bytes.Compare(keys.first[:], low) >= 0 && (high == nil || bytes.Compare(keys.last[:], high) < 0)
	if keys.found && inOrder {
		c.mark(id)
		return
	}
	b := c.page(id)
	if c.elements(id, b, low, high); uint64(len(b)) == c.pageSize {
		c.spare = append(c.spare, b)
	}
}

// elements checks a branch or a leaf, which is page id or a part of it.
func (c *pageChecker) elements(id uint64, b []byte, low, high []byte) {
	damaged := func(is bool) {
		if is {
			panic(fmt.Sprintf("page %d is damaged", id))
		}
	}
	kind, count := native.Uint16(b[8:]), int(native.Uint16(b[10:]))
	damaged(kind != branchPage && kind != leafPage)
	damaged(count == 0 && (kind == branchPage || len(bytes.Trim(b[pageHeader:], "\x00")) > 0))
	var children []uint64
	var keys [][]byte
	next := pageHeader + count*pageElement
	for i := range count {
		at := pageHeader + i*pageElement
		word := func(i int) int { return int(native.Uint32(b[at+4*i:])) }
		flags, offset, keySize, valueSize := word(0), word(1), word(2), word(3)
		if kind == branchPage {
			flags, offset, keySize, valueSize = 0, word(0), word(1), 0
		}
		damaged(at+offset != next)
		key, value := b[next:next+keySize], b[next+keySize:next+keySize+valueSize]
		next += keySize + valueSize
		order := bytes.Compare(key, low)
		damaged(order < 0 || order == 0 && i > 0 || high != nil && bytes.Compare(key, high) >= 0)
		low = key
		switch {
		case kind == branchPage:
			keys, children = append(keys, key), append(children, native.Uint64(b[at+8:]))
		case flags == 0:
		case flags != 1:
			damaged(true)
		case native.Uint64(value) != 0: // a bucket with pages of its own
			c.tree(native.Uint64(value), nil, nil)
		default: // a small bucket: one leaf within this one
			c.elements(id, value[bucketHeader:], nil, nil)
		}
	}
	if kind == branchPage {
		keys = append(keys, high)
	}
	for i, child := range children {
		c.tree(child, keys[i], keys[i+1])
	}
}

func (c *pageChecker) freelist(id uint64) {
	b := c.page(id)
	if native.Uint16(b[8:]) != freelistPage {
		panic(fmt.Sprintf("page %d is not the list of free pages", id))
	}
	count, ids := uint64(native.Uint16(b[10:])), b[pageHeader:]
	if count == 0xFFFF { // too many for the header
		count, ids = native.Uint64(ids), ids[8:]
	}
	for i := range count {
		c.mark(native.Uint64(ids[8*i:]))
	}
}
