package dataimport

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// Duplicates reports each row whose key in a unique global index belongs to a stored row or to an earlier line, in the
// order of the lines. It leaves out the first skip batches and the lines that cannot be read, and changes nothing.
func (im *Import) Duplicates(ctx context.Context, skip int, report func(*Problem), progress func(rows int)) error {
	readable := func(yield func(*Row, error) bool) {
		for row, err := range im.Rows {
			if _, bad := errors.AsType[*Problem](err); !bad && !yield(row, err) {
				return
			}
		}
	}
	seen, rows := fileKeys{owners: make(map[digest]keyOwner), lines: make(map[digest]int)}, 0
	for b, err := range batches(readable) {
		if err != nil {
			return err
		}
		if skip > 0 {
			skip--
			continue
		}
		keyed, indexed, err := im.keysOf(ctx, b)
		if err != nil || !indexed {
			return err
		}
		for i := range keyed {
			seen.add(&keyed[i], report)
		}
		rows += b.rows
		progress(rows)
	}
	return nil
}

// Explain takes the problems at which Run has stopped. An object refuses only its first duplicate and does not name the
// key, so Explain replaces those problems by all duplicates in the rest of the file. After an error, the result has
// those that it has found so far.
func (im *Import) Explain(
	ctx context.Context, p *Progress, stopped Problems, progress func(rows int),
) (Problems, error) {
	if !slices.ContainsFunc(stopped, (*Problem).isDuplicate) {
		return stopped, nil
	}
	var all Problems
	explained := make(map[int]bool)
	err := im.Duplicates(ctx, p.Batches,
		func(found *Problem) { all, explained[found.Line] = append(all, found), true }, progress)
	for _, problem := range stopped {
		if !problem.isDuplicate() || !explained[problem.Line] {
			all = append(all, problem)
		}
	}
	slices.SortStableFunc(all, func(a, b *Problem) int { return a.Line - b.Line })
	return all, err
}

// duplicateText is that of group.ErrDuplicate. Only text comes back from an object.
const duplicateText = "another row has this key"

func (p *Problem) isDuplicate() bool {
	return strings.Contains(p.Message, "global index") && strings.Contains(p.Message, duplicateText)
}

// A digest stands for a key or a row, so that those of a large file fit into memory.
type digest [12]byte

func digestOf(scope, value string) digest {
	sum := sha256.Sum256([]byte(scope + "\x00" + value))
	return digest(sum[:])
}

// A keyedRow is a line with the unique keys that its row would have.
type keyedRow struct {
	line int
	id   digest
	keys []relation.UniqueKey
}

// keysOf returns the rows of a batch by line. indexed is false if the table has no unique global index.
func (im *Import) keysOf(ctx context.Context, b *batch) (rows []keyedRow, indexed bool, err error) {
	indexed = true
	err = im.compare(ctx, b, relation.Edit{CheckKeys: true}, func(c compared) {
		indexed = indexed && !c.NoUniqueIndex
		keys := c.UniqueKeys
		for i, line := range c.lines {
			n := 0
			for n < len(keys) && keys[n].Row == i {
				n++
			}
			refused := im.Mode == relation.Update && c.Verdicts[i] == relation.Missing ||
				im.Mode == relation.Insert && c.Verdicts[i] == relation.Differs && im.Table.Kind == relation.Rows
			if !refused {
				rows = append(rows, keyedRow{line, digestOf(c.object, string(c.KeyHash(i))), keys[:n]})
			}
			keys = keys[n:]
		}
	})
	if !indexed {
		return nil, false, nil
	}
	slices.SortStableFunc(rows, func(a, b keyedRow) int { return a.line - b.line })
	return rows, true, err
}

// fileKeys follows the keys that the lines of a file take and free.
type fileKeys struct {
	owners map[digest]keyOwner // by key
	lines  map[digest]int      // the last line that has written each row
}

type keyOwner struct {
	row  digest
	line int
}

// add reports the duplicates of a row. If it has none, the row gets its keys, and frees those that it had.
func (f *fileKeys) add(r *keyedRow, report func(*Problem)) {
	accepted := true
	for i := range r.keys {
		k := &r.keys[i]
		if where, taken := f.ownerOf(k, r.id); taken {
			accepted = false
			report(&Problem{
				Line: r.line, Message: fmt.Sprintf("global index %q: %s: %s%s", k.Index, duplicateText, k.Key, where),
			})
		}
	}
	if !accepted {
		return
	}
	f.lines[r.id] = r.line
	for _, k := range r.keys {
		f.owners[digestOf(k.Index, k.Key)] = keyOwner{r.id, r.line}
	}
}

// ownerOf reports whether another row has a key after the lines so far, and says where that row is if the caller may
// know.
func (f *fileKeys) ownerOf(k *relation.UniqueKey, row digest) (where string, taken bool) {
	stored := digestOf(k.Owner, string(k.OwnerRow))
	if _, overwritten := f.lines[stored]; k.Taken && !overwritten {
		if k.Owner != "" {
			where = " is in the object " + k.Owner
		}
		return where, stored != row
	}
	earlier, has := f.owners[digestOf(k.Index, k.Key)]
	if !has || earlier.row == row || f.lines[earlier.row] != earlier.line {
		return "", false
	}
	return fmt.Sprintf(" is also in line %d", earlier.line), true
}
