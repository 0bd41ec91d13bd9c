package tables

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
)

// PageBytes is the size at which a page of rows or items ends early.
const PageBytes = 512 << 10

// A page that has read so much ends at the next row that it passes over, even if it is still empty.
const pageReadRows, pageReadBytes = 10_000, 8 << 20

// A bookmark is what a cursor says.
//
//	cursor = base64(checksum(4) [seen(uvarint)] place)
//
// Only the cursor of a selection with a window has seen.
type bookmark struct {
	place []byte // of the last row that was returned or passed over
	seen  int    // how many rows the window has skipped or taken
}

// Page returns at most limit rows after a cursor, and the cursor for the next ones. That is empty at the beginning, and if no more follow.
func (tx *Tx) Page(s Selection, cursor string, limit int) (page []Row, next string, err error) {
	if limit < 1 {
		return nil, "", fmt.Errorf("table %q: %w: a page of %d rows: ask for at least one", s.Table.Name, ErrInvalid, limit)
	}
	rest, at := s, bookmark{}
	if cursor != "" {
		if at, err = s.parseCursor(cursor); err != nil {
			return nil, "", err
		}
		rest.Range, rest.Window = s.Range.Rest(at.place), s.Window.after(at.seen)
	}
	size, before := 0, tx.read
	err = tx.scan(rest, func(row Row, is fate) bool {
		if is == selected {
			if size += len(row.Key) + len(row.Value); len(page) == limit || size > PageBytes && len(page) > 0 {
				next = s.cursorAt(at)
				return false
			}
			page = append(page, row)
		}
		if at.place = row.place; is != filtered {
			at.seen++
		}
		if is != selected && (tx.read.Rows-before.Rows >= pageReadRows || tx.read.Bytes-before.Bytes >= pageReadBytes) {
			next = s.cursorAt(at)
		}
		return next == ""
	})
	return page, next, err
}

// cursorAt returns a bookmark after a checksum that also covers the order and the window.
func (s *Selection) cursorAt(at bookmark) string {
	order, body := fmt.Appendf(nil, "%q %t ", s.space(), s.Range.Reverse), at.place
	if x := s.Index; x != nil {
		order = fmt.Appendf(order, "%d %s ", x.Version, x.KeyShape)
	}
	if w := s.Window; w.set {
		order = fmt.Appendf(order, "window %d %d ", w.skip, w.take)
		body = append(binary.AppendUvarint(nil, uint64(at.seen)), at.place...)
	}
	sum := crc32.ChecksumIEEE(append(order, body...))
	return base64.RawURLEncoding.EncodeToString(append(binary.BigEndian.AppendUint32(nil, sum), body...))
}

func (s *Selection) parseCursor(cursor string) (bookmark, error) {
	if b, err := base64.RawURLEncoding.DecodeString(cursor); err == nil && len(b) >= 4 {
		at := bookmark{place: b[4:]}
		if seen, n := binary.Uvarint(at.place); s.Window.set && n > 0 && seen <= math.MaxInt/2 {
			at = bookmark{at.place[n:], int(seen)}
		}
		if s.cursorAt(at) == cursor {
			return at, nil
		}
	}
	return bookmark{}, fmt.Errorf("table %q: %w: the cursor is malformed, or belongs to another table, index version or direction, or to another Skip or Take: start again with an empty cursor", s.Table.Name, ErrInvalid)
}
