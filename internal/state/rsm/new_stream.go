package rsm

import (
	"bufio"
	"bytes"
	"io"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
)

// NewStream returns the stream for a group that begins with a state of its machine, as the machine restores it.
func NewStream(machine io.Reader) io.Reader { return NewStreamAt(machine, 0) }

// NewStreamAt is NewStream for a group whose time continues from now, in ns since 1970.
func NewStreamAt(machine io.Reader, now int64) io.Reader {
	var s State
	s.Init(program.Identity{}, group.Config{}, 1, now)
	return io.MultiReader(bytes.NewReader(s.Head()), machine)
}

// MachineState returns the state of the machine in a stream, as the machine restores it.
func MachineState(state io.Reader) (io.Reader, error) {
	in := bufio.NewReaderSize(state, 64<<10)
	return in, SkipHead(in)
}
