package sqlquery

import (
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// readsNullStructs reports whether a statement takes a value such as a sql.NullString for JSON, as in note ->> 'String'. Release 5 showed it that way.
func readsNullStructs(ts tokens, tables []relation.Table) bool {
	n := nullables{depths: make(map[string]int), sources: ts.sources()}
	inside := make(map[string]bool)
	for _, t := range tables {
		if !slices.ContainsFunc(ts, func(o token) bool { return o.isName() && o.text == t.Name }) {
			continue
		}
		for _, c := range t.Columns {
			n.add(c.Name, t.Shapes, c.Shape)
		}
		for _, s := range t.Shapes {
			for _, f := range s.Fields {
				n.add(f.Name, t.Shapes, f.Shape)
				inside[f.Name] = inside[f.Name] || s.Meaning == relation.MeansNullable
			}
		}
	}
	for i, t := range ts {
		if t.kind != stringToken || !ts.at(i-1).is("->", "->>") && !strings.HasPrefix(t.text, "$") {
			continue
		}
		path, root := pathOf(t), i-2
		for ; ts.at(root-1).is("->", "->>"); root -= 2 {
			path = append(pathOf(ts[root]), path...)
		}
		path = append([]string{ts.at(root).text}, path...)
		for step := 1; step < len(path); step++ {
			if inside[path[step]] && n.mayBeAt(path[:step], maxNullDepth) {
				return true
			}
		}
	}
	return false
}

// maxNullDepth limits how many levels of JSON, and how many aliases, are searched for a nullable value.
const maxNullDepth = 4

// nullables finds nullable values by name, because the statement cannot be prepared before their form is chosen.
type nullables struct {
	depths  map[string]int        // for each column and field, how many levels down its nearest nullable value is
	sources map[string][][]string // the paths that other names can stand for
}

func (n nullables) add(name string, shapes relation.Shapes, shape int) {
	depth := nullDepth(shapes, shape, maxNullDepth)
	if other, has := n.depths[name]; !has || depth < other {
		n.depths[name] = depth
	}
}

// nullDepth returns more than the limit if there is no nullable value within that many levels.
func nullDepth(shapes relation.Shapes, shape, limit int) int {
	s := shapes.At(shape)
	if s.Meaning == relation.MeansNullable {
		return 0
	}
	if limit == 0 || shape == 0 {
		return limit + 1
	}
	depth := nullDepth(shapes, s.Elem, limit-1)
	for _, f := range s.Fields {
		depth = min(depth, nullDepth(shapes, f.Shape, limit-1))
	}
	return depth + 1
}

// mayBeAt reports whether a path may lead to a nullable value. If its origin is unknown, it may.
func (n nullables) mayBeAt(path []string, indirections int) bool {
	sources := n.sources[path[0]]
	for i, name := range slices.Backward(path) {
		depth, known := n.depths[name]
		if known && depth <= min(len(path)-1-i, maxNullDepth) {
			return true
		}
		if known && (i > 0 || sources == nil) {
			return false
		}
	}
	if sources == nil {
		return true
	}
	return indirections > 0 && slices.ContainsFunc(sources, func(source []string) bool {
		return n.mayBeAt(slices.Concat(source, path[1:]), indirections-1)
	})
}

// sources returns the paths that each alias, and the column value of json_each and json_tree, can stand for. A path begins with a column's name.
func (ts tokens) sources() map[string][][]string {
	pathTo := func(o operand) []string {
		name := max(o.name, o.from)
		for ts.at(name + 1).is(".") {
			name += 2
		}
		return append([]string{ts.at(name).text}, o.path...)
	}
	all := make(map[string][][]string)
	for name, o := range ts.aliases() {
		all[name] = [][]string{pathTo(o)}
	}
	for i, t := range ts {
		if !t.is("json_each", "json_tree") {
			continue
		}
		o, levels := ts.operand(i+2), 1
		if ts.at(o.to).is(",") {
			o.path = append(o.path, pathOf(ts.at(o.to+1))...)
		}
		if t.is("json_tree") {
			levels = maxNullDepth
		}
		all["value"] = append(all["value"], append(pathTo(o), make([]string, levels)...))
	}
	return all
}
