package statejson

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// Tables describes tables. Without withData it leaves out what may quote keys or rows.
func Tables(all []tables.Info, withData bool) []view.Table {
	out := make([]view.Table, len(all))
	for i, info := range all {
		t := view.Table{Name: info.Name, Stream: info.Stream, Rows: info.Rows, Bytes: info.Bytes, Unknown: !info.Declared, Last: info.Last}
		if withData {
			t.Failure = info.Failure
		}
		for _, x := range info.Indexes {
			v := view.Index{Name: x.Name, Unique: x.Unique, Built: x.Built, Unknown: !x.Declared, Entries: x.Entries, Duplicates: x.Duplicates}
			if withData && x.Duplicates > 0 {
				v.Duplicate = x.Example
			}
			t.Indexes = append(t.Indexes, v)
		}
		for _, c := range info.Consumers {
			v := view.Consumer{Name: c.Name, Unknown: !c.Declared, Done: c.Done, Lag: c.Lag}
			if c.Lag > 0 {
				v.Since = time.Unix(0, c.Since).UTC()
			}
			t.Consumers = append(t.Consumers, v)
		}
		out[i] = t
	}
	return out
}

// Row shows a stored row or item. declared is nil if this build lacks the table. It runs no migration.
func Row(of *tables.Info, declared *tables.Table, stored tables.StoredRow) view.Row {
	v, value := view.Row{Key: of.KeyText(stored.Key), Indexed: stored.Indexed}, stored.Value
	if of.Stream {
		item := stored.Item()
		v.Position, v.Time, value = group.Position(item.Position).String(), time.Unix(0, item.Time).UTC(), item.Value
	}
	if !strings.HasPrefix(of.KeyShape, tables.ChangesShape) {
		v.Value, v.Note = rowJSON(declared, value)
		return v
	}
	old, now := tables.SplitChange(value)
	old, oldNote := rowJSON(declared, old)
	now, note := rowJSON(declared, now)
	v.Value, v.Note = fmt.Appendf(nil, `{"old":%s,"new":%s}`, old, now), cmp.Or(note, oldNote)
	return v
}

// Value shows a stored row of a type's table, or its state if the table is empty. A note says why the value is not as the program sees it.
func Value(t group.Type, table string, stored []byte) (value []byte, note string) {
	if table != "" {
		return rowJSON(typedef.Of(t).Tables().Table(table), stored)
	}
	v, err := Show(t, stored)
	if err != nil {
		return nil, err.Error()
	}
	return v.State, v.Note
}

// A row may have jsonSlack bytes of JSON, and jsonGrowth more for each stored one. So a page stays near MaxJSON at worst.
const jsonSlack, jsonGrowth = 4 << 10, 16

func rowJSON(declared *tables.Table, row []byte) (text []byte, note string) {
	if len(row) == 0 {
		return []byte("null"), ""
	}
	version, form := int(row[0]), new(tables.Form)
	if declared != nil {
		form = declared.Form
	}
	text, unknown, err := codec.ToJSON(row[1:], form.Codecs[version], form.Types[version], jsonSlack+jsonGrowth*len(row))
	switch {
	case err != nil:
		text, _ = json.Marshal(row) // bytes cannot fail
		note = "shown in base64: " + err.Error()
	case declared == nil:
		note = "the asked node lacks the table, so fields have their stored names"
	case version != form.Version:
		note = "stored in version " + strconv.Itoa(version) + ", and the asked node has version " + strconv.Itoa(form.Version)
	case len(unknown) > 0:
		note = "the asked node lacks the fields " + strings.Join(unknown, ", ")
	}
	return text, note
}
