package catalog

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
)

// Command is one change of the catalog: a pointer to one of this package's
// command structs, which commandTypes lists.
type Command interface {
	fielder
	// check refuses a command that is invalid in every state. Encode calls it, and Apply
	// calls it again, because it does not know where the bytes come from.
	check() error
	// apply changes m and returns the result, or returns an error and changes nothing.
	apply(m *Machine, at moment) (visit func(*coder), err error)
}

// moment is the position of a command in the log, and its time.
type moment struct {
	index uint64
	time  int64
	rules int // the version that the catalog follows
}

const commandVersion = 9

// kind identifies the type of a command in the log. Numbers are never changed or reused.
type kind uint64

// commandTypes has the type of each kind.
var commandTypes = [...]reflect.Type{
	1:  reflect.TypeFor[*RegisterNode](),
	2:  reflect.TypeFor[*SetNodeState](),
	3:  reflect.TypeFor[*SetNodeAddr](),
	4:  reflect.TypeFor[*ForgetNode](),
	5:  reflect.TypeFor[*AddGroup](),
	6:  reflect.TypeFor[*RemoveGroup](),
	7:  reflect.TypeFor[*UpdateGroup](),
	8:  reflect.TypeFor[*SetTargets](),
	9:  reflect.TypeFor[*Report](),
	10: reflect.TypeFor[*DropArchive](),
	11: reflect.TypeFor[*SetSettings](),
	12: nil, // was RegisterNode with Has
	13: nil, // was RecoverGroup
	14: reflect.TypeFor[*SetPhase](),
	15: reflect.TypeFor[*EndGroup](),
	16: reflect.TypeFor[*DropEnded](),
	17: reflect.TypeFor[*ChangeGroups](),
	18: reflect.TypeFor[*SkipGroups](),
	19: reflect.TypeFor[*LoadPart](),
	20: reflect.TypeFor[*RecoverCatalog](),
	21: reflect.TypeFor[*AdoptGroup](),
	22: reflect.TypeFor[*AddGroups](),
	23: reflect.TypeFor[*BeginGroups](),
	24: reflect.TypeFor[*FinishAdoption](),
	25: reflect.TypeFor[*SetBuild](),
	26: reflect.TypeFor[*SetLife](),
	27: reflect.TypeFor[*SetDrain](),
	28: reflect.TypeFor[*SwapConfig](),
	29: reflect.TypeFor[*Reports](),
	30: reflect.TypeFor[*SetHistory](),
	31: reflect.TypeFor[*PassTime](),
	32: reflect.TypeFor[*BeginRewind](),
	33: reflect.TypeFor[*AdvanceRewind](),
	34: reflect.TypeFor[*SwapSetting](),
	35: reflect.TypeFor[*SetHomes](),
	36: reflect.TypeFor[*addAtHome](),
	37: reflect.TypeFor[*beginAtHome](),
	38: reflect.TypeFor[*SetRole](),
	39: reflect.TypeFor[*ClaimName](),
	40: reflect.TypeFor[*LingerForRejections](),
	41: reflect.TypeFor[*LoadGroups](),
	42: reflect.TypeFor[*ServeGroups](),
}

// Encode returns the bytes to propose. It refuses a command beyond the limits with
// group.ErrInvalidArgument, so that such a command never enters the log.
func Encode(command Command) ([]byte, error) {
	if err := command.check(); err != nil {
		return nil, err
	}
	command = withHomes(command)
	k := slices.Index(commandTypes[:], reflect.TypeOf(command))
	if k < 0 {
		return nil, fmt.Errorf("catalog: encode command: %T has no kind", command)
	}
	b, err := pack(func(c *coder) {
		c.version(commandVersion)
		id(c, new(kind(k)))
		command.fields(c)
	})
	if err != nil {
		return nil, fmt.Errorf("catalog: encode command: %w", err)
	}
	return b, nil
}

// decode reads what Encode wrote.
func decode(b []byte) (Command, error) {
	var command Command
	err := unpack(b, func(c *coder) {
		c.version(commandVersion)
		var k kind
		if id(c, &k); c.err != nil {
			return
		}
		if k >= kind(len(commandTypes)) || commandTypes[k] == nil {
			c.err = fmt.Errorf("this program knows no command of kind %d: run the newer program on every node", k)
			return
		}
		command = reflect.New(commandTypes[k].Elem()).Interface().(Command)
		command.fields(c)
	})
	if err != nil {
		return nil, refuse(ErrBadCommand, "%v", err)
	}
	return command, command.check()
}

// decodeResult reads a command's typed result.
func decodeResult(b []byte, visit func(*coder)) error {
	err := unpack(b, visit)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ErrVersion):
		return fmt.Errorf("catalog: decode result: %w", err)
	}
	return fmt.Errorf("catalog: decode result: %w: %w", ErrCorrupt, err)
}

const resultVersion = 8

// nodeResult and groupResult write one record as a result. The result has no Config and
// FirstConfig of the group: callers can read them from the machine.
func nodeResult(n *Node) func(*coder) {
	return func(c *coder) {
		c.version(resultVersion)
		n.fields(c)
	}
}

func groupResult(g *Group) func(*coder) {
	slim, spec := *g, *g.Spec
	slim.Spec, spec.Config, spec.FirstConfig = &spec, "", ""
	return func(c *coder) {
		c.version(resultVersion)
		slim.fields(c)
	}
}

func decodeNode(b []byte) (*Node, error) {
	n := new(Node)
	return n, decodeResult(b, nodeResult(n))
}

func decodeGroup(b []byte) (*Group, error) {
	g := new(Group)
	err := decodeResult(b, func(c *coder) {
		c.version(resultVersion)
		g.fields(c)
	})
	return g, err
}
