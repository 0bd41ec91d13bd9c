package group

import (
	"bytes"
	"encoding/json"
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

// MarshalText returns [CommandID.String], or no text for the zero value. JSON, and the arguments, results and states of
// groups, do not use it: there an id is its two numbers.
func (id CommandID) MarshalText() ([]byte, error) {
	if id.IsZero() {
		return []byte{}, nil
	}
	return []byte(id.String()), nil
}

// UnmarshalText reads what MarshalText wrote.
func (id *CommandID) UnmarshalText(text []byte) error {
	if len(text) == 0 {
		*id = CommandID{}
		return nil
	}
	parsed, err := ParseCommandID(string(text))
	if err == nil {
		*id = parsed
	}
	return err
}

// commandNumbers is a CommandID without methods.
type commandNumbers CommandID

// MarshalJSON returns an object with Session and Sequence. Without this method, package json would use MarshalText. Like
// all methods it is promoted, so give a CommandID a field name in structs that are written as JSON.
func (id CommandID) MarshalJSON() ([]byte, error) { return json.Marshal(commandNumbers(id)) }

// UnmarshalJSON reads what MarshalJSON wrote, or a string with the text of MarshalText, which release 1 wrote. It refuses
// other fields: they belong to a struct that embeds a CommandID, and would stay zero.
func (id *CommandID) UnmarshalJSON(b []byte) error {
	if !bytes.HasPrefix(b, []byte(`"`)) {
		dec := json.NewDecoder(bytes.NewReader(b))
		dec.DisallowUnknownFields()
		if err := dec.Decode((*commandNumbers)(id)); err != nil {
			return fmt.Errorf("%w in a group.CommandID: if a struct embeds it, give that field a name", err)
		}
		return nil
	}
	var text string
	if err := json.Unmarshal(b, &text); err != nil {
		return err
	}
	return id.UnmarshalText([]byte(text))
}
