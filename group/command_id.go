package group

import (
	"fmt"
	"strings"
)

// A CommandID names one command of one group. A command that is sent again with its id is applied at most once. The zero
// value is no id.
//
// To pass an id to another program, use [CommandID.String] and [ParseCommandID]. In JSON an id is two 64-bit numbers, which JavaScript
// rounds, and other encoders may write it as text. Keep it in a named field: a struct that embeds a CommandID is encoded as the id
// alone, without its other fields.
type CommandID struct {
	// Session identifies the session between a node and the group.
	Session uint64
	// Sequence identifies the command in the session. Later commands have higher values.
	Sequence uint64
}

// IsZero reports whether there is no id.
func (id CommandID) IsZero() bool { return id == CommandID{} }

// String returns both numbers as sixteen hexadecimal digits, with a dash between them.
func (id CommandID) String() string { return fmt.Sprintf("%016x-%016x", id.Session, id.Sequence) }

// ParseCommandID is the inverse of [CommandID.String].
func ParseCommandID(s string) (CommandID, error) {
	var id CommandID
	_, err := fmt.Sscanf(s, "%x-%x", &id.Session, &id.Sequence)
	if err != nil || id.Session == 0 || id.Sequence == 0 || id.String() != strings.ToLower(s) {
		return CommandID{}, fmt.Errorf("command id %q: want two groups of sixteen hexadecimal digits with a dash between, as an unknown outcome printed it: %w", s, ErrInvalidArgument)
	}
	return id, nil
}
