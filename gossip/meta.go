package gossip

import (
	"encoding/binary"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hashicorp/memberlist"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// MetaLimit is the largest size of an encoded Meta, given by memberlist.
const MetaLimit = memberlist.MetaMaxSize

// fieldLimit is the largest length of a text field, which is encoded in one byte.
const fieldLimit = 255

// metaVersion is the first byte of an encoded Meta. Later releases may append fields without
// changing it, because decoding ignores additional bytes.
const metaVersion = 2

// State is what a node says about its role in the fleet.
type State uint8

const (
	StateInactive State = iota // has no members and wants none
	StateActive                // may get members
	StateDraining              // is losing its members
	StateLeaving               // stops on purpose, which is not a failure
)

func (s State) String() string {
	switch s {
	case StateInactive:
		return "inactive"
	case StateActive:
		return "active"
	case StateDraining:
		return "draining"
	case StateLeaving:
		return "leaving"
	}
	return fmt.Sprintf("state %d", uint8(s))
}

// Meta is what a node says about itself. Node and Boot never change. Fleet is set once, when the
// node creates or joins a fleet.
//
// A text field has at most 255 bytes of printable UTF-8. The encoded Meta must not exceed
// MetaLimit, which leaves about 475 bytes for text.
type Meta struct {
	Fleet ident.FleetID // 0 if the node has no fleet yet
	Node  ident.NodeID
	Boot  uint64 // random for each process start
	Name  string // human-readable
	Zone  string // failure domain
	Wire  string // host:port for other nodes' connections
	Admin string // host:port of the HTTP API, empty if it has none
	State State

	// ProtocolMin and ProtocolMax are the versions of the wire protocol that the
	// node speaks.
	ProtocolMin, ProtocolMax uint16

	// List identifies the node's list of join addresses; 0 if it has none. Only fresh nodes
	// with the same list create a fleet together.
	List uint64

	// FleetName is the name of the fleet that the node expects or belongs to; empty if it was given none.
	FleetName string
	// JoinOnly is set if the node takes no part in creating a fleet.
	JoinOnly bool
}

type textField struct {
	name  string
	value *string
}

func (m *Meta) texts() [4]textField {
	return [4]textField{{"Name", &m.Name}, {"Zone", &m.Zone}, {"Wire", &m.Wire}, {"Admin", &m.Admin}}
}

// Validate returns an error with the invalid field. It wraps ErrMeta.
func (m Meta) Validate() error {
	_, err := m.encode()
	return err
}

// Layout, integers little-endian:
//
//	version u8 | fleet u64 | node u64 | boot u64 | state u8 |
//	protocol min u16 | protocol max u16 | list u64 |
//	four times (length u8 | bytes): name, zone, wire, admin
//
// If FleetName or JoinOnly is set, a section follows that release 6 ignores:
//
//	joinSection u8 | join only u8 | length u8 | fleet name
const metaFixed = 1 + 3*8 + 1 + 2*2 + 8

const (
	joinSection  = 1
	joinOnlyFlag = 1
)

func (m Meta) encode() ([]byte, error) {
	if m.Node == 0 {
		return nil, fmt.Errorf("%w: Node is zero: give the identifier of the data folder", ErrMeta)
	}
	if m.State > StateLeaving {
		return nil, fmt.Errorf("%w: State is %d: want 0 to %d", ErrMeta, m.State, StateLeaving)
	}
	if m.ProtocolMin > m.ProtocolMax {
		return nil, fmt.Errorf("%w: ProtocolMin %d is above ProtocolMax %d", ErrMeta, m.ProtocolMin, m.ProtocolMax)
	}
	b := make([]byte, 0, metaFixed+4+len(m.Name)+len(m.Zone)+len(m.Wire)+len(m.Admin))
	b = append(b, metaVersion)
	b = binary.LittleEndian.AppendUint64(b, uint64(m.Fleet))
	b = binary.LittleEndian.AppendUint64(b, uint64(m.Node))
	b = binary.LittleEndian.AppendUint64(b, m.Boot)
	b = append(b, byte(m.State))
	b = binary.LittleEndian.AppendUint16(b, m.ProtocolMin)
	b = binary.LittleEndian.AppendUint16(b, m.ProtocolMax)
	b = binary.LittleEndian.AppendUint64(b, m.List)

	var longest textField
	for _, f := range m.texts() {
		if len(*f.value) > fieldLimit {
			return nil, fmt.Errorf("%w: %s has %d bytes: shorten it to at most %d", ErrMeta, f.name, len(*f.value), fieldLimit)
		}
		if !printable(*f.value) {
			return nil, fmt.Errorf("%w: %s is %q: use printable UTF-8 only", ErrMeta, f.name, *f.value)
		}
		if longest.value == nil || len(*f.value) > len(*longest.value) {
			longest = f
		}
		b = append(b, byte(len(*f.value)))
		b = append(b, *f.value...)
	}
	if len(m.FleetName) > fieldLimit || !printable(m.FleetName) {
		return nil, fmt.Errorf("%w: FleetName is %q: use at most %d bytes of printable UTF-8",
			ErrMeta, m.FleetName, fieldLimit)
	}
	if m.FleetName != "" || m.JoinOnly {
		var flags byte
		if m.JoinOnly {
			flags = joinOnlyFlag
		}
		b = append(append(b, joinSection, flags, byte(len(m.FleetName))), m.FleetName...)
	}
	if over := len(b) - MetaLimit; over > 0 {
		return nil, fmt.Errorf("%w: %d bytes in all, limit %d: %s is the longest with %d bytes: shorten it by %d",
			ErrMeta, len(b), MetaLimit, longest.name, len(*longest.value), over)
	}
	return b, nil
}

// decodeMeta decodes a Meta. It allocates no more than len(b) bytes for it.
func decodeMeta(b []byte) (Meta, error) {
	var m Meta
	if len(b) == 0 {
		return m, fmt.Errorf("%w: empty: the other side is no node of a fleet", ErrMeta)
	}
	if b[0] != metaVersion {
		return m, fmt.Errorf("%w: %w: its metadata has version %d, this release reads version %d", ErrMeta, ErrVersion, b[0], metaVersion)
	}
	if len(b) < metaFixed {
		return m, fmt.Errorf("%w: %d bytes, want at least %d", ErrMeta, len(b), metaFixed)
	}
	m.Fleet = ident.FleetID(binary.LittleEndian.Uint64(b[1:]))
	m.Node = ident.NodeID(binary.LittleEndian.Uint64(b[9:]))
	m.Boot = binary.LittleEndian.Uint64(b[17:])
	m.State = State(b[25])
	m.ProtocolMin = binary.LittleEndian.Uint16(b[26:])
	m.ProtocolMax = binary.LittleEndian.Uint16(b[28:])
	m.List = binary.LittleEndian.Uint64(b[30:])
	rest := b[metaFixed:]
	for _, f := range m.texts() {
		if len(rest) == 0 || len(rest)-1 < int(rest[0]) {
			return Meta{}, fmt.Errorf("%w: cut short in %s", ErrMeta, f.name)
		}
		*f.value = string(rest[1 : 1+int(rest[0])])
		rest = rest[1+int(rest[0]):]
	}
	if len(rest) > 0 && rest[0] == joinSection {
		if len(rest) < 3 || len(rest)-3 < int(rest[2]) {
			return Meta{}, fmt.Errorf("%w: cut short in FleetName", ErrMeta)
		}
		if rest[1] > joinOnlyFlag {
			return Meta{}, fmt.Errorf("%w: JoinOnly is %d: want 0 or 1", ErrMeta, rest[1])
		}
		m.JoinOnly, m.FleetName = rest[1] == joinOnlyFlag, string(rest[3:3+int(rest[2])])
	}
	if err := m.Validate(); err != nil {
		return Meta{}, err
	}
	return m, nil
}

// printable reports whether s is safe to show in logs and terminals.
func printable(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) })
}
