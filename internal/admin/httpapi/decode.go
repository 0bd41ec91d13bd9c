package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/base/jsoninput"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/base/textfile"
)

// The maximum sizes of bodies. Those for lists and settings have room for the most that their routes accept, with every character escaped.
const (
	// MaxBodyBytes is for the argument of a command or query.
	MaxBodyBytes = 8 << 20
	// maxListBytes is for routes that take a list of groups or nodes.
	maxListBytes = 2 << 20
	// maxSettingsBytes is for all other routes.
	maxSettingsBytes = 256 << 10
)

// maxQuoted is how many bytes of a caller's value an error repeats.
const maxQuoted = 100

// bodyLimit returns the maximum size of the body for a route.
func bodyLimit(route string) int {
	switch route {
	case routeCall, routeQuery, routeTypedCall, routeTypedQuery, routeTransact:
		return MaxBodyBytes
	case routeEdit:
		return maxEditBody
	}
	if writes[route].long || route == string(api.WhatIf) || route == routeScan {
		return maxListBytes
	}
	return maxSettingsBytes
}

func tooLarge(limit int) error {
	return newError(KindInvalid, "send less at a time", fmt.Sprintf("the body is larger than %d bytes", limit)).withStatus(http.StatusRequestEntityTooLarge)
}

// cleanBody returns a body as UTF-8. It is empty if the body has only white space.
func cleanBody(b []byte) ([]byte, error) {
	b, err := jsoninput.Clean(b)
	if err != nil {
		return nil, newError(KindInvalid, "send JSON in UTF-8", "the body is not JSON: "+err.Error())
	}
	if len(bytes.TrimSpace(b)) == 0 {
		return nil, nil
	}
	return b, nil
}

// decodeBody reads one JSON object into the struct that to points at. An empty
// body is an empty object.
func decodeBody(ctx context.Context, b []byte, to any) error {
	b, err := cleanBody(b)
	if len(b) == 0 {
		return err
	}
	if jsoninput.Values(b) > jsoninput.ManyValues {
		return newError(KindInvalid, "send less at a time", fmt.Sprintf("the body has more than %d JSON values", jsoninput.ManyValues)).withStatus(http.StatusRequestEntityTooLarge)
	}
	done, err := jsoninput.Admit(ctx, b)
	if err != nil {
		return NewError(KindOverloaded, "", err)
	}
	defer done()
	return decodeObject(b, to)
}

func decodeObject(b []byte, to any) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(to); err != nil {
		if again, ok := jsoninput.WithIntegers(b, reflect.TypeOf(to), err); ok {
			reflect.ValueOf(to).Elem().SetZero()
			return decodeObject(again, to)
		}
		return malformed(b, err)
	}
	if _, err := d.Token(); err != io.EOF {
		return newError(KindInvalid, "send one JSON object", fmt.Sprintf("the body goes on after its JSON object, at byte %d", d.InputOffset()))
	}
	return nil
}

// readJSON reads the body of a request into the struct that to points at.
func readJSON(r *http.Request, to any) error { return decodeBody(r.Context(), bodyOf(r), to) }

// argumentOf returns the argument of an operation as JSON in UTF-8. White space alone is no argument.
func argumentOf(b []byte) ([]byte, error) {
	b, err := cleanBody(b)
	if b = bytes.TrimSpace(b); len(b) == 0 || json.Valid(b) {
		return b, err
	}
	return nil, malformed(b, json.Unmarshal(b, new(json.RawMessage)))
}

// malformed converts an error of encoding/json to one that says where the body is wrong, and what is expected.
func malformed(b []byte, err error) error {
	const remedy = "send JSON as the documentation of the path shows it"
	var syntax *json.SyntaxError
	var wrong *json.UnmarshalTypeError
	switch {
	case errors.As(err, &syntax):
		return newError(KindInvalid, remedy, fmt.Sprintf("the body is not JSON at byte %d: %v", syntax.Offset, syntax))
	case errors.Is(err, io.ErrUnexpectedEOF):
		return newError(KindInvalid, remedy, fmt.Sprintf("the body is not JSON: it ends too early, after %d bytes", len(b)))
	case errors.As(err, &wrong):
		field := cmp.Or(wrong.Field, "the body")
		return newError(KindInvalid, remedy, fmt.Sprintf("%s, at byte %d, is a JSON %s where a %s is expected", quote.Short(field, maxQuoted), wrong.Offset, quote.Short(wrong.Value, maxQuoted), jsonName(wrong.Type.Kind().String())))
	}
	return newError(KindInvalid, remedy, "the body cannot be read: "+quote.Short(strings.TrimPrefix(err.Error(), "json: "), maxQuoted))
}

func jsonName(kind string) string {
	switch kind {
	case "bool":
		return "boolean"
	case "int":
		return "whole number"
	case "struct":
		return "object"
	}
	return kind
}

// query has the parameters of a request, and the first error in them.
type query struct {
	values url.Values
	err    error
}

// readQuery reads the parameters of a request. Other names are errors.
func readQuery(r *http.Request, names ...string) *query {
	values, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return &query{err: newError(KindInvalid, "escape the parameters", fmt.Sprintf("the parameters cannot be read: %v", err))}
	}
	q := &query{values: values}
	for name, v := range values {
		if !slices.Contains(names, name) {
			remedy := "leave it out"
			if len(names) > 0 {
				remedy = "known are: " + strings.Join(names, ", ")
			}
			q.fail(remedy, "unknown parameter %q", name)
		} else if len(v) > 1 && name != "group" {
			q.fail("give it once", "the parameter %s is given %d times", name, len(v))
		}
		for _, text := range v {
			if q.err == nil && name != "after" && name != "arg" && !utf8.ValidString(text) { // a position may be any bytes; argumentOf gives the place
				q.err = notUTF8("the parameter "+name, text)
			}
		}
	}
	return q
}

func (q *query) fail(remedy, format string, args ...any) {
	if q.err == nil {
		q.err = newError(KindInvalid, remedy, fmt.Sprintf(format, args...))
	}
}

func (q *query) text(name string) string { return q.values.Get(name) }

func (q *query) flag(name string) bool {
	s := q.values.Get(name)
	if s == "" {
		return false
	}
	v, err := strconv.ParseBool(s)
	if err != nil {
		q.fail("use true or false", "%s is %q, which is neither true nor false", name, s)
	}
	return v
}

func (q *query) number(name string) uint64 {
	s := q.values.Get(name)
	if s == "" {
		return 0
	}
	digits, _ := textfile.Integer(s)
	v, err := strconv.ParseUint(digits, 10, 64)
	if err != nil {
		q.fail("use a whole number, 0 or more", "%s is %q, which is not a whole number", name, s)
	}
	return v
}

func (q *query) duration(name string) time.Duration {
	s := q.values.Get(name)
	if s == "" {
		return 0
	}
	v, err := time.ParseDuration(s)
	if err != nil || v <= 0 {
		q.fail("use a duration greater than zero such as 500ms or 2s", "%s is %q, which is no duration greater than zero", name, s)
	}
	return v
}

func (q *query) time(name string) time.Time {
	if !q.values.Has(name) {
		return time.Time{}
	}
	v, err := time.Parse(time.RFC3339, q.values.Get(name))
	if err != nil || v.Unix() < 0 {
		q.fail("use a time such as 2026-12-29T09:30:00Z, and write a + as %2B", "%s is %q, which is no RFC 3339 time since 1970", name, q.values.Get(name))
	}
	return v
}
