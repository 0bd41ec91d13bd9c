package tables

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// A StoredRow is a row or an item as an object stores it. Nobody may change its bytes.
type StoredRow struct {
	Key, Value []byte
	// Indexed is the text of the row's key in the index that was searched, and Cursor is the Search.After for the rows that follow there.
	Indexed, Cursor string `msgpack:",omitempty"`
}

// Item returns the row as one of a stream, or the zero Item if it is none.
func (r StoredRow) Item() Item { return readItem(r.Key, r.Value) }

// A Search selects a page of rows. Its keys are text, as KeyText writes it, and may have only their first parts.
type Search struct {
	Index   string // empty for the order of the table's own keys
	Key     string // empty for all rows
	After   string // empty for the first page
	Reverse bool
	Limit   int
}

// Page returns the rows that a search selects. It ends early at PageBytes. It needs no declaration.
func (info *Info) Page(from rows.Reader, q Search) (page []StoredRow, more bool, err error) {
	space, shape := info.Name, info.shownShape()
	if q.Index != "" {
		if shape, err = info.indexShape(from, q.Index); err != nil {
			return nil, false, err
		}
		space = indexSpace(info.Name, q.Index)
	}
	r, err := info.selected(q, shape)
	if err != nil {
		return nil, false, err
	}
	size := 0
	for key, value := range from.Scan(space, r) {
		row := StoredRow{Key: key, Value: value}
		if q.Index != "" {
			indexed, own := splitEntry(key, value)
			row = StoredRow{Key: own, Value: from.Get(info.Name, own), Indexed: keyText(shape, indexed), Cursor: hexKey + hex.EncodeToString(key)}
		}
		if size += len(key) + len(row.Value); len(page) > 0 && (len(page) >= q.Limit || size > PageBytes) {
			return page, true, nil
		}
		page = append(page, row)
	}
	return page, false, nil
}

// indexShape returns the shape of the keys of an index that has an entry for every row.
func (info *Info) indexShape(from rows.Reader, name string) (string, error) {
	r, err := decodeRecord(info.Name, from.Get(recordSpace, []byte(info.Name)))
	if err != nil {
		return "", err
	}
	switch x := r.index(name); {
	case x == nil:
		return "", fmt.Errorf("%w: %q has no index %.100q, or has not begun to build it", ErrInvalid, info.Name, name)
	case !x.Built:
		return "", fmt.Errorf("table %q, index %q: it is not built yet: %w", info.Name, name, ErrIndexNotReady)
	default:
		return x.Form.KeyShape, nil
	}
}

// selected returns the keys that a search reads, if they have a shape.
func (info *Info) selected(q Search, shape string) (rows.Range, error) {
	parse := func(text string) ([]byte, error) {
		if number, _, position := strings.Cut(text, "-"); info.Stream && position && number != "" {
			text = number
		}
		key, ok := parseKey(shape, text)
		if !ok {
			return nil, fmt.Errorf("%w: %.100q is no key of %q, which has the form (%s): write it as the rows show it", ErrInvalid, text, cmp.Or(q.Index, info.Name), shape)
		}
		return key, nil
	}
	r := rows.Range{Reverse: q.Reverse}
	if q.Key != "" {
		key, err := parse(q.Key)
		if err != nil {
			return r, err
		}
		r = r.Prefix(key)
	}
	if q.After == "" {
		return r, nil
	}
	if q.Index != "" && !strings.HasPrefix(q.After, hexKey) { // a row's key does not say where the row is in an index
		return r, fmt.Errorf("%w: with an index, a page can only begin at the cursor that the previous page has given", ErrInvalid)
	}
	key, err := parse(q.After)
	return r.Rest(key), err
}

func (info *Info) shownShape() string {
	if info.Stream {
		return "uint"
	}
	return info.KeyShape
}

// hexKey begins the text of a key that has no other one.
const hexKey = "hex:"

// KeyText is ShowKey for a row, unless Page could not read that back.
func (info *Info) KeyText(key []byte) string { return keyText(info.shownShape(), key) }

func keyText(shape string, key []byte) string {
	text := ShowKey(shape, key)
	if again, ok := parseKey(shape, text); !ok || !bytes.Equal(again, key) {
		return hexKey + hex.EncodeToString(key)
	}
	return text
}

// KeyBegins reports whether a Search whose Key is text would select a stored key.
func KeyBegins(shape string, key []byte, text string) bool {
	prefix, ok := parseKey(shape, text)
	return ok && bytes.HasPrefix(key, prefix)
}

// parseKey also takes only the first parts of a key, and strings without quotes.
func parseKey(shape, text string) (key []byte, ok bool) {
	if digits, is := strings.CutPrefix(text, hexKey); is {
		key, err := hex.DecodeString(digits)
		return key, err == nil
	}
	for kind := range strings.SplitSeq(shape, ",") {
		text = strings.TrimSpace(text)
		quoted, _ := strconv.QuotedPrefix(text) // it may have commas
		part, rest, more := strings.Cut(text[len(quoted):], ",")
		if key, ok = appendPart(key, kind, quoted+strings.TrimSpace(part)); !ok || !more {
			return key, ok
		}
		text = rest
	}
	return nil, false
}

func appendPart(key []byte, kind, text string) (_ []byte, ok bool) {
	switch kind {
	case "bytes":
		if !strings.HasPrefix(text, `"`) {
			return appendText(key, text), true
		}
		s, err := strconv.Unquote(text)
		return appendText(key, s), err == nil
	case "bool":
		if text == "true" {
			return append(key, 1), true
		}
		return append(key, 0), text == "false"
	case "time":
		t, err := time.Parse(time.RFC3339Nano, text)
		return binary.BigEndian.AppendUint32(appendInt(key, t.Unix()), uint32(t.Nanosecond())), err == nil
	case "int":
		n, err := strconv.ParseInt(text, 10, 64)
		return appendInt(key, n), err == nil
	case "uint":
		n, err := strconv.ParseUint(text, 10, 64)
		return binary.BigEndian.AppendUint64(key, n), err == nil
	}
	return nil, false
}
