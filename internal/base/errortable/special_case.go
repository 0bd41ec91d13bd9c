package errortable

import "fmt"

// SpecialCase returns an error with its own text that matches general.
func SpecialCase(general error, text string) error { return &specialCase{general, text} }

type specialCase struct {
	general error
	text    string
}

func (e *specialCase) Error() string { return e.text }
func (e *specialCase) Unwrap() error { return e.general }

// Errorf is like fmt.Errorf, but the error also matches reason. Use it where the advice in the text of reason would
// mislead. reason may be nil.
func Errorf(reason error, format string, args ...any) error {
	if reason == nil {
		return fmt.Errorf(format, args...)
	}
	return &reworded{fmt.Errorf(format, args...), reason}
}

type reworded struct {
	error
	reason error
}

func (e *reworded) Unwrap() []error { return []error{e.reason, e.error} }
