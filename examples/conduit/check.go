package main

import (
	"errors"
	"fmt"
)

var (
	errInvalid      = errors.New("invalid request")
	errUnauthorized = errors.New("the credentials are missing or wrong")
	errForbidden    = errors.New("only the author may do this")
	errNotFound     = errors.New("not found")
)

// found turns a missing row into errNotFound.
func found[R any](row R, ok bool, err error) (R, error) {
	if err == nil && !ok {
		err = errNotFound
	}
	return row, err
}

func checkLength(field, text string, least, most int) error {
	if len(text) < least || len(text) > most {
		return fmt.Errorf("%w: %s must have %d to %d bytes", errInvalid, field, least, most)
	}
	return nil
}

// assign sets a field if the request has it.
func assign(field, value *string) {
	if value != nil {
		*field = *value
	}
}
