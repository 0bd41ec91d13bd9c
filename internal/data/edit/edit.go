// Package edit has the built-in command with which operators change the rows and states of objects, and sets the fields of Go values from its cells.
// The command is in no log: like any command of an object, it travels only to the leader, whose entry has the result. The package is pure.
package edit

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strconv"

	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// MaxBytes limits an encoded Command, in place of the group's MaxCommandBytes. It is the most that this setting allows.
const MaxBytes = 16 << 20

// A Command is one relation.Change. Its bytes depend on no build, so a repetition through another node has the same fingerprint.
type Command struct {
	Source  string // the name of the table, or empty for the state
	Columns []relation.Column
	Mode    relation.Mode
	Batch   uint64
	Rows    int
	Version string
	Cells   []byte
}

// head names the operation for hooks, logs and traces. It gives no right: only a request that a node has marked runs as an edit.
const head = string(rune(len(appversion.EditOperation))) + appversion.EditOperation

var commands, _ = codec.New(reflect.TypeFor[Command](), false) // it accepts this type

// Encode returns the bytes of the command.
func (c *Command) Encode() ([]byte, error) {
	return commands.Append(append(make([]byte, 0, len(c.Cells)+64*len(c.Columns)+256), head...), c)
}

// Decode reads what Encode wrote.
func Decode(b []byte) (*Command, error) {
	var c Command
	if fields, is := bytes.CutPrefix(b, []byte(head)); !is || commands.Decode(fields, &c) != nil {
		return nil, errors.New("the edit cannot be read: run the same release on all nodes")
	}
	return &c, nil
}

// Deletes reports whether an encoded command only deletes.
func Deletes(b []byte) bool {
	c, err := Decode(b)
	return err == nil && c.Mode == relation.Delete
}

// Creates reports whether the command may add a row or an object.
func (c *Command) Creates() bool {
	return c.Version == "" && (c.Mode == relation.Insert || c.Mode == relation.Replace)
}

// Each calls f with the cells of each row, which f may replace. It adds the position of the row to an error, see Place.
func (c *Command) Each(f func(cells []relation.Value) error) (err error) {
	row, rest := make([]relation.Value, len(c.Columns)), c.Cells
	for i := range c.Rows {
		if rest, err = relation.ReadRow(row, rest); err == nil {
			err = f(row)
		}
		if err != nil {
			return fmt.Errorf("row %d: %w", i, err)
		}
	}
	if len(rest) > 0 {
		return fmt.Errorf("%w: %d bytes follow the last row", relation.ErrMalformed, len(rest))
	}
	return nil
}

var place = regexp.MustCompile(`^row (\d+): (?:column (\d+): )?`)

// Place returns the problem that the text of an error describes. Only text comes back from a leader.
func (c *Command) Place(text string) relation.Problem {
	found := place.FindStringSubmatch(text)
	if found == nil {
		return relation.Problem{Row: -1, Message: text}
	}
	p := relation.Problem{Message: text[len(found[0]):]}
	p.Row, _ = strconv.Atoi(found[1]) // it is digits
	if i, err := strconv.Atoi(found[2]); err == nil && i < len(c.Columns) {
		p.Column = c.Columns[i].Name
	}
	return p
}
