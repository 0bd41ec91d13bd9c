package grouptest

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// tablePins returns lines such as these:
//
//	table "posts" . = uint
//	rows "1/posts" .Author = string
//	unique "users" ."address" = index
//	consumer "events" ."export" = position
func tablePins(s *tables.Schema) (pins []pin) {
	for _, t := range cmp.Or(s, new(tables.Schema)).Tables {
		pins = append(pins, pin{owner: "table", name: t.Name, shape: keyShape(t)})
		for path, shape := range t.Form.Codecs[t.Form.Version].OwnShapes() {
			if !strings.HasPrefix(t.KeyShape, tables.ChangesShape) {
				pins = append(pins, pin{owner: "rows", name: fmt.Sprintf("%d/%s", t.Form.Version, t.Name), path: path, shape: shape})
			}
		}
		for _, x := range t.Indexes {
			if x.Unique {
				pins = append(pins, pin{owner: "unique", name: t.Name, path: strconv.Quote(x.Name), shape: "index"})
			}
		}
		for _, name := range t.Consumers {
			pins = append(pins, pin{owner: "consumer", name: t.Name, path: strconv.Quote(name), shape: "position"})
		}
	}
	return pins
}

func keyShape(t *tables.Table) string { return strings.Join(strings.Fields(t.KeyShape), "-") }

// checkTable is check for the pins of tablePins.
func (p pin) checkTable(s *tables.Schema) string {
	s = cmp.Or(s, new(tables.Schema))
	version, name := "", p.name
	if p.owner == "rows" {
		version, name, _ = strings.Cut(p.name, "/")
	}
	t := s.Table(name)
	part, _ := strconv.Unquote(p.path)
	switch {
	case t == nil && p.owner == "table" && !slices.Contains(s.Dropped, name):
		return fmt.Sprintf("table or stream %q is gone, and objects keep its rows: declare it with DroppedTables(%[1]q) to delete them", name)
	case t == nil, slices.Contains(t.Dropped, part):
	case p.owner == "rows":
		return p.checkRows(t, version)
	case p.owner == "table" && keyShape(t) != p.shape:
		return fmt.Sprintf("the key of table %q was (%s) and is (%s): keep it, and add an index or another table", name, p.shape, keyShape(t))
	case p.owner == "unique" && !slices.ContainsFunc(t.Indexes, func(x *tables.Index) bool { return x.Name == part }):
		return fmt.Sprintf("the unique index %q of table %q is gone, so puts would be refused: declare it with DroppedIndexes(%[1]q)", part, name)
	case p.owner == "consumer" && !slices.Contains(t.Consumers, part):
		return fmt.Sprintf("consumer %q of stream %q is gone, so nothing would be trimmed: declare it with DroppedConsumers(%[1]q)", part, name)
	}
	return ""
}

func (p pin) checkRows(t *tables.Table, version string) string {
	n, _ := strconv.Atoi(version)
	c := t.Form.Codecs[n]
	if c == nil {
		return fmt.Sprintf("rows of version %s in %q cannot be read any more: keep their migration", version, t.Name)
	}
	switch shape, dropped := c.ShapeAt(p.path); {
	case dropped || codec.Reads(shape, p.shape):
		return ""
	case shape == "":
		return fmt.Sprintf("the field %s of the rows in %q is gone: declare it there with Dropped(%[1]q) or Renamed(%[1]q, …)", p.path, t.Name)
	default:
		return fmt.Sprintf("%s in %q was %s and is %s: keep it and add another field, or convert it with group.MigrateRows or group.MigrateItems", cmp.Or(p.path, "a row"), t.Name, p.shape, shape)
	}
}
