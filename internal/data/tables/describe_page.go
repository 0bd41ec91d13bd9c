package tables

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// A StoredRow is a row or an item as an object stores it. Nobody may change its bytes.
type StoredRow struct{ Key, Value []byte }

// Item returns the row as one of a stream, or the zero Item if it is none.
func (r StoredRow) Item() Item { return readItem(r.Key, r.Value) }

// Page returns at most limit rows after a key, as KeyText writes it, or from the beginning for "". It ends early at PageBytes. It needs no declaration.
func (info *Info) Page(from rows.Reader, after string, reverse bool, limit int) (page []StoredRow, more bool, err error) {
	r, size := rows.Range{Reverse: reverse}, 0
	if number, _, position := strings.Cut(after, "-"); info.Stream && position && number != "" {
		after = number
	}
	if after != "" {
		key, ok := parseKey(info.shownShape(), after)
		if !ok {
			return nil, false, fmt.Errorf("%w: %.100q is no key of %q, which has the form (%s): write it as the rows show it", ErrInvalid, after, info.Name, info.shownShape())
		}
		r = r.Rest(key)
	}
	for key, value := range from.Scan(info.Name, r) {
		if size += len(key) + len(value); len(page) > 0 && (len(page) >= limit || size > PageBytes) {
			return page, true, nil
		}
		page = append(page, StoredRow{key, value})
	}
	return page, false, nil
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
func (info *Info) KeyText(key []byte) string {
	text := ShowKey(info.shownShape(), key)
	if again, ok := parseKey(info.shownShape(), text); !ok || !bytes.Equal(again, key) {
		return hexKey + hex.EncodeToString(key)
	}
	return text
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
