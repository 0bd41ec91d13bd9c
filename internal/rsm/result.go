package rsm

import (
	"errors"
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/group"
)

// A command's answer as one byte slice, which is stored in the session table and sent to the caller:
//
//	resultOK       the machine's bytes
//	resultError    the text of the machine's error
//	resultRefused  code, the text: the group refused to apply the command
const (
	resultOK byte = iota
	resultError
	resultRefused
)

// refusals are errors that callers on other nodes recognize with errors.Is. The position is the code in the format, so
// only append to the list.
var refusals = [...]error{
	group.ErrSessionExpired,
	group.ErrTooManySessions,
	group.ErrOverloaded,
	group.ErrUnknownOperation,
	group.ErrInvalidArgument,
	ErrMalformed,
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
}

// commandRefusals are those of the refusals that a command can have.
var commandRefusals = refusals[:6]

// asAnswer keeps the error of a state machine's command, whose changes stay, from telling its caller that it was not applied and can be sent again.
func asAnswer(err error) error {
	if errors.Is(err, group.ErrSessionExpired) || errors.Is(err, group.ErrTooManySessions) || errors.Is(err, group.ErrOverloaded) {
		return errors.New(err.Error())
	}
	return err
}

// EncodeResult appends the encoded answer to dst: result, or err if it is not nil.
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
	if len(b) == 0 {
		return nil, fmt.Errorf("read a command's result: no bytes: %w", ErrMalformed)
	}
	switch b[0] {
	case resultOK:
		return b[1:], nil
	case resultError:
		return nil, &group.MachineError{Text: string(b[1:])}
	case resultRefused:
		if len(b) < 2 {
			return nil, fmt.Errorf("read a command's result: cut short: %w", ErrMalformed)
		}
		text := strings.ToValidUTF8(string(b[2:]), "\uFFFD")
		if int(b[1]) >= len(refusals) {
			// from a newer program, which knows more refusals
			return nil, &group.MachineError{Text: text}
		}
		sentinel := refusals[b[1]]
		if text == sentinel.Error() {
			return nil, sentinel
		}
		return nil, &refusedError{text: text, sentinel: sentinel}
	default:
		return nil, fmt.Errorf("read a command's result: kind %d, this program knows 0 to %d: %w", b[0], resultRefused, ErrUnknownVersion)
	}
}

// refusedError is a refusal with more text than the sentinel.
type refusedError struct {
	text     string
	sentinel error
}

func (e *refusedError) Error() string { return e.text }
func (e *refusedError) Unwrap() error { return e.sentinel }

// EncodeQueryResult encodes the answer to a query for DecodeResult. An error of the machine is an answer too, and so
// are errors such as group.ErrUnknownOperation. All other errors are returned unchanged.
func EncodeQueryResult(result []byte, err error) ([]byte, error) {
	var answered *group.MachineError
	if err != nil && !errors.As(err, &answered) {
		for _, e := range commandRefusals {
			if e != group.ErrOverloaded && errors.Is(err, e) {
				return EncodeResult(nil, nil, err), nil
			}
		}
		return nil, err
	}
	return EncodeResult(make([]byte, 0, 1+len(result)), result, err), nil
}
