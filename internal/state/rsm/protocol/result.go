package protocol

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// A command's answer as one byte slice, which is stored in the session table and sent to the caller:
//
//	resultOK       the machine's bytes
//	resultError    the text of the machine's error
//	resultRefused  code, the text: the group refused to apply the command
//	resultWithID   length, an errorid.ID, and then one of the two errors above; only with feature.ErrorIdentity
const (
	resultOK byte = iota
	resultError
	resultRefused
	resultWithID
)

// refusals are errors that callers on other nodes recognize with errors.Is. The position is the code in the format, so
// only append to the list.
var refusals = [...]error{
	group.ErrSessionExpired,
	group.ErrTooManySessions,
	group.ErrOverloaded,
	group.ErrUnknownOperation,
	group.ErrInvalidArgument,
	binfmt.ErrMalformed,
	// Only requests are refused with the following. In the error of a command they are text, as in release 2.
	group.ErrNoGroup,
	group.ErrWrongType,
	group.ErrUnknownType,
	group.ErrTooManyGroups,
	group.ErrCommandTooLarge,
	group.ErrKeyReused,
	group.ErrTooManyKeys,
	group.ErrTooManyMessages,
	group.ErrAborted,
	group.ErrNoHistory,
}

// commandRefusals are those of the refusals that a command can have.
var commandRefusals = refusals[:6]

// AsAnswer keeps the error of a query, or of a state machine's command, from passing for a refusal by the fleet. The
// router would run the query again, and the caller of the command would think that nothing was applied.
func AsAnswer(err error) error {
	passesForRefusal := func(r *errortable.Row) bool {
		return r.Own != errortable.RejectsCall && slices.Contains(commandRefusals, r.Err)
	}
	if errortable.Any(err, passesForRefusal) {
		return errorid.Attach(&opaqueError{text: err.Error()}, errorid.Of(err))
	}
	return err
}

// opaqueError has the text and the identity of another error, and matches nothing.
type opaqueError struct {
	errorid.Carrier
	text string
}

func (e *opaqueError) Error() string { return e.text }

// EncodeAnswer returns the encoded answer of a command or query. All who may read it know the given rules.
func EncodeAnswer(result []byte, err error, rules int) []byte {
	if err == nil || !feature.ErrorIdentity.In(feature.Version(rules)) {
		return EncodeResult(make([]byte, 0, 1+len(result)), result, err)
	}
	return EncodeResult(appendIdentity(errorid.Of(err)), nil, Shortened(err))
}

// QueryError returns the error of a query as its caller gets it, here or on another node.
func QueryError(err error, rules int) error {
	if err == nil {
		return nil
	}
	_, err = DecodeResult(EncodeAnswer(nil, AsAnswer(Shortened(err)), rules))
	return err
}

func appendIdentity(id errorid.ID) []byte {
	if id == "" {
		return nil
	}
	return append(binary.AppendUvarint([]byte{resultWithID}, uint64(len(id))), id...)
}

// Shortened returns an error with the same causes whose text has at most 64 KiB.
func Shortened(err error) error {
	if text := err.Error(); len(text) > MaxErrorBytes {
		return Retell(quote.Shorten(text, MaxErrorBytes), err)
	}
	return err
}

// EncodeResult appends the encoded answer to dst: result, or err if it is not nil. It leaves out the identity of err; see EncodeAnswer.
func EncodeResult(dst []byte, result []byte, err error) []byte {
	if err == nil {
		return append(append(dst, resultOK), result...)
	}
	return appendError(dst, err, commandRefusals)
}

// EncodeRefusal returns the answer for an error that does not come from a command.
func EncodeRefusal(err error) []byte { return appendError(nil, err, refusals[:]) }

func appendError(dst []byte, err error, known []error) []byte {
	for code, e := range known {
		if errors.Is(err, e) {
			return append(append(dst, resultRefused, byte(code)), err.Error()...)
		}
	}
	return append(append(dst, resultError), err.Error()...)
}

// DecodeResult reads an answer that Propose returned. The result aliases b. The error is a *group.MachineError, one that
// matches a refusal of the group, or ErrMalformed.
func DecodeResult(b []byte) ([]byte, error) {
	var id errorid.ID
	if len(b) > 0 && b[0] == resultWithID {
		size, n := binary.Uvarint(b[1:])
		if n <= 0 || size > errorid.MaxBytes || int(size) > len(b)-1-n {
			return nil, fmt.Errorf("read a command's result: cut short: %w", binfmt.ErrMalformed)
		}
		id, b = errorid.ID(b[1+n:][:size]), b[1+n+int(size):]
	}
	if len(b) == 0 {
		return nil, fmt.Errorf("read a command's result: no bytes: %w", binfmt.ErrMalformed)
	}
	switch b[0] {
	case resultOK:
		return b[1:], nil
	case resultError:
		return nil, errorid.Attach(&group.MachineError{Text: string(b[1:])}, id)
	case resultRefused:
		if len(b) < 2 {
			return nil, fmt.Errorf("read a command's result: cut short: %w", binfmt.ErrMalformed)
		}
		text := strings.ToValidUTF8(string(b[2:]), "\uFFFD")
		if int(b[1]) >= len(refusals) {
			// from a newer program, which knows more refusals
			return nil, errorid.Attach(&group.MachineError{Text: text}, id)
		}
		sentinel := refusals[b[1]]
		switch row := errortable.RowOf(sentinel); {
		case id != "" && row != nil && row.Own == errortable.AsText: // only an operation's own error has an identity
			return nil, errorid.Attach(&group.MachineError{Text: text}, id)
		case id == "" && text == sentinel.Error():
			return nil, sentinel
		}
		return nil, errorid.Attach(&refusedError{text: text, sentinel: sentinel}, id)
	default:
		return nil, fmt.Errorf("read a command's result: kind %d, this program knows 0 to %d: %w", b[0], resultWithID, binfmt.ErrUnknownVersion)
	}
}

// refusedError is a refusal with more text than the sentinel.
type refusedError struct {
	errorid.Carrier
	text     string
	sentinel error
}

func (e *refusedError) Error() string { return e.text }

func (e *refusedError) Unwrap() error { return e.sentinel }

// EncodeQueryResult encodes the answer to a query for DecodeResult. An error of the machine is an answer too, and so
// are errors such as group.ErrUnknownOperation. They keep the identity that they have. All other errors are returned unchanged.
func EncodeQueryResult(result []byte, err error) ([]byte, error) {
	if err == nil {
		return EncodeResult(make([]byte, 0, 1+len(result)), result, nil), nil
	}
	if _, answered := errors.AsType[*group.MachineError](err); answered {
		return appendError(appendIdentity(errorid.In(err)), err, nil), nil
	}
	for _, e := range commandRefusals {
		if e != group.ErrOverloaded && errors.Is(err, e) {
			return EncodeResult(appendIdentity(errorid.In(err)), nil, err), nil
		}
	}
	return nil, err
}

// MaxErrorBytes limits the text of the error of a command or query.
const MaxErrorBytes = 64 << 10

// Retell returns an error with another text.
func Retell(text string, cause error) error { return &retold{text, cause} }

type retold struct {
	text  string
	cause error
}

func (e *retold) Error() string { return e.text }

func (e *retold) Unwrap() error { return e.cause }

// Run is one run of a command.
type Run struct {
	Timer           *timers.Timer // that has fired, nil for the command of a caller
	Command, Result []byte
	Err             error
	Unheard         bool // it came in a message, and nobody gets its result
}
