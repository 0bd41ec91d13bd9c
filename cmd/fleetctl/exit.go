package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/internal/admin"
	"github.com/raftfleet/raftfleet/internal/cli"
	"github.com/raftfleet/raftfleet/internal/quote"
)

// The exit codes.
const (
	exitDone        = 0
	exitError       = 1
	exitUsage       = 2
	exitUnreachable = 3
	exitNotFound    = 4
	exitUnhealthy   = 5
	exitRefused     = 6
	exitUnknown     = 7
	exitInterrupted = 130
)

// exits maps the kinds of errors of the admin API to exit codes. All others are exitError.
var exits = map[string]int{
	admin.KindInvalid:        exitUsage,
	admin.KindUnreachable:    exitUnreachable,
	admin.KindUnavailable:    exitUnreachable, // the node answers, but something that it needs does not
	admin.KindNotFound:       exitNotFound,
	admin.KindUnhealthy:      exitUnhealthy,
	admin.KindRefused:        exitRefused,
	admin.KindUnknownOutcome: exitUnknown,
}

// failure is an error that fleetctl itself detects. The exit code follows from its kind.
func failure(text, remedy, kind string) error {
	return &admin.Error{Message: text, Remedy: remedy, Kind: kind}
}

func usagef(remedy, format string, args ...any) error {
	return failure(fmt.Sprintf(format, args...), remedy, admin.KindInvalid)
}

// errCanceled is returned if the user does not confirm.
var errCanceled = failure("canceled: nothing was changed", "", admin.KindInternal)

// inWords removes the parts of an error text that only developers of raftfleet understand.
func inWords(s string) string {
	s = strings.TrimPrefix(s, "fleet: ") // the package, not the fleet
	for _, sentinel := range []string{": invalid argument", ": refused"} {
		s = strings.TrimSuffix(s, sentinel) // the exit code says this too
	}
	s = strings.Replace(s, "planner: invalid limit: ", "", 1) // the text after it names the limit
	s = cli.PlainFlagError(s)
	return strings.NewReplacer("context deadline exceeded", "timeout", "context canceled", "canceled").Replace(s)
}

// report prints the error and the remedy to stderr, and returns the exit code.
func (a *app) report(ctx context.Context, err error) int {
	if err == nil {
		return exitDone
	}
	interrupted := ctx.Err() != nil
	if interrupted && admin.KindOf(err) != admin.KindUnknownOutcome {
		fmt.Fprintln(a.errs, "fleetctl: interrupted")
		return exitInterrupted
	}
	fmt.Fprintf(a.errs, "fleetctl: %s\n", inWords(quote.Line(err.Error())))
	remedy := admin.RemedyOf(err)
	var e *admin.Error
	if errors.As(err, &e) && e.CommandID != "" {
		remedy = "repeat it with --command-id " + e.CommandID + ": it is applied once"
	}
	if remedy != "" {
		fmt.Fprintf(a.errs, "  try: %s\n", inWords(quote.Line(remedy)))
	}
	switch code, known := exits[admin.KindOf(err)]; {
	case interrupted:
		return exitInterrupted
	case known:
		return code
	}
	return exitError
}
