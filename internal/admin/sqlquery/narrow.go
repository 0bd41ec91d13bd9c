package sqlquery

import (
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ncruces/go-sqlite3"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// A plan is one way to scan a table in a statement.
type plan struct {
	table      int
	used       uint64 // a bit for each column, of which the last stands for all others
	conditions []condition
}

// A condition compares a column with a value. Column 0 is the object.
type condition struct {
	column int
	op     sqlite3.IndexConstraintOp
	list   bool             // it is IN
	values []relation.Value // none if they are not known
}

// narrows reports whether a source could use a constraint.
func narrows(t *relation.Table, c sqlite3.IndexConstraint) bool {
	switch c.Op {
	case sqlite3.INDEX_CONSTRAINT_LIKE, sqlite3.INDEX_CONSTRAINT_GLOB:
		return c.Column == 0
	case sqlite3.INDEX_CONSTRAINT_EQ, sqlite3.INDEX_CONSTRAINT_GT, sqlite3.INDEX_CONSTRAINT_GE, sqlite3.INDEX_CONSTRAINT_LT, sqlite3.INDEX_CONSTRAINT_LE:
		return c.Column == 0 || c.Column > 0 && !t.Columns[c.Column-1].Builtin && slices.Contains(t.Key, t.Columns[c.Column-1].Field)
	}
	return false
}

// part returns a part that has at least the rows for which all conditions hold.
func (p *plan) part(t *relation.Table) relation.Part {
	part := relation.Part{Table: *t, Key: p.bounds(t)}
	part.Table.Columns = nil
	for i, c := range t.Columns {
		if p.used>>min(i+1, 63)&1 != 0 {
			part.Table.Columns = append(part.Table.Columns, c)
		}
	}
	for _, c := range p.conditions {
		if c.column == 0 {
			c.narrow(&part.Objects)
		}
	}
	return part
}

// maxNames is how many names of an IN are sent to the source.
const maxNames = 1000

func (c *condition) narrow(o *relation.Objects) {
	var texts []string
	for _, v := range c.values {
		if v.Class != relation.TextClass || len(v.Bytes) > 1000 || !utf8.Valid(v.Bytes) || slices.Contains(v.Bytes, 0) {
			return
		}
		texts = append(texts, string(v.Bytes))
	}
	if len(texts) == 0 || len(texts) > maxNames {
		return
	}
	switch c.op {
	case sqlite3.INDEX_CONSTRAINT_EQ:
		o.Names = texts
	case sqlite3.INDEX_CONSTRAINT_GT, sqlite3.INDEX_CONSTRAINT_GE:
		o.From = texts[0]
	case sqlite3.INDEX_CONSTRAINT_LT, sqlite3.INDEX_CONSTRAINT_LE:
		o.Through = texts[0]
	case sqlite3.INDEX_CONSTRAINT_GLOB:
		o.Prefix = beforeWildcard(texts[0], "*?[")
	case sqlite3.INDEX_CONSTRAINT_LIKE:
		o.Like = beforeWildcard(texts[0], "%_")
	}
}

// beforeWildcard also stops at U+FFFD and above, because SQLite's patterns take some of those characters for each other.
func beforeWildcard(pattern, wildcards string) string {
	if i := strings.IndexFunc(pattern, func(r rune) bool { return r >= utf8.RuneError || strings.ContainsRune(wildcards, r) }); i >= 0 {
		return pattern[:i]
	}
	return pattern
}

// keyClasses has the class of the values that compare with a column just as the bytes of a key do.
var keyClasses = map[relation.Type]relation.Class{
	relation.Integer: relation.IntegerClass, relation.Unsigned: relation.IntegerClass, relation.Boolean: relation.IntegerClass,
	relation.Duration: relation.IntegerClass, relation.Text: relation.TextClass, relation.Time: relation.TextClass, relation.Blob: relation.BlobClass,
}

func (p *plan) bounds(t *relation.Table) (b relation.Bounds) {
	for _, field := range t.Key {
		var equal relation.Value
		for _, c := range p.conditions {
			if c.column == 0 || t.Columns[c.column-1].Field != field || len(c.values) != 1 {
				continue
			}
			switch v := c.values[0]; {
			case v.Class != keyClasses[t.Columns[c.column-1].Type]:
			case c.op == sqlite3.INDEX_CONSTRAINT_EQ:
				equal = v
			case c.op == sqlite3.INDEX_CONSTRAINT_GT, c.op == sqlite3.INDEX_CONSTRAINT_GE:
				b.Low = v
			default:
				b.High = v
			}
		}
		if equal.Class == relation.NullClass {
			break
		}
		b = relation.Bounds{Equal: append(b.Equal, equal)}
	}
	return b
}

// merge returns one part for each table, with all that the plans need of it.
func merge(tables []relation.Table, plans []plan) (parts []relation.Part) {
	used := make(map[int]uint64)
	for _, p := range plans {
		used[p.table] |= p.used
	}
	for _, p := range plans {
		p.used = used[p.table]
		next := p.part(&tables[p.table])
		i := slices.IndexFunc(parts, func(o relation.Part) bool { return o.Table.Name == next.Table.Name })
		if i < 0 {
			parts = append(parts, next)
			continue
		}
		part := &parts[i]
		if !reflect.DeepEqual(part.Key, next.Key) {
			part.Key = relation.Bounds{}
		}
		if a, b := part.Objects.Names, next.Objects.Names; a != nil && b != nil {
			part.Objects = relation.Objects{Names: slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))}
		} else if !reflect.DeepEqual(part.Objects, next.Objects) {
			part.Objects = relation.Objects{}
		}
	}
	return parts
}
