package main

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/fanout"
	"github.com/raftfleet/raftfleet/internal/base/quote"
)

// allGroups has the flags of query --all.
type allGroups struct {
	on     bool
	filter group.Filter
}

func (all *allGroups) flags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&all.on, "all", false, "query all groups selected by --type and --prefix, and print one line per group")
	cmd.Flags().StringVar(&all.filter.Prefix, "prefix", "", "with --all: only names with this prefix")
	cmd.Flags().StringVar(&all.filter.After, "after", "", "with --all: start after this name, to continue an earlier run")
	cmd.Flags().BoolVar(&all.filter.Used, "used", false, "with --all: skip groups that have never been used")
}

// arguments checks the arguments of query, which has no group with --all.
func (all *allGroups) arguments(cmd *cobra.Command, args []string) error {
	switch {
	case !all.on && all.filter != group.Filter{}:
		return usagef("add --all, and leave out the group", "--prefix, --after and --used select many groups")
	case !all.on:
		return arguments("GROUP", "OP", "[JSON]")(cmd, args)
	case len(args) == 0 || args[0] == "" || len(args) > 2:
		return usagef("use fleetctl query --all --type TYPE OP [JSON]", "fleetctl query --all needs OP, and takes no group")
	}
	return nil
}

// answerLine is what query --all prints for a group.
type answerLine struct {
	Group  string          `json:"group"`
	Result json.RawMessage `json:"result,omitempty"`
	Error  string          `json:"error,omitempty"`
}

// queryAll runs a query in many groups. args are the operation and its argument.
func (a *app) queryAll(ctx context.Context, typeName string, f group.Filter, args []string, local bool, stale time.Duration) error {
	if typeName == "" && f.Prefix == "" {
		return usagef("add --type TYPE or --prefix PREFIX", "--all needs to know which groups are meant")
	}
	argument, err := a.argument(append([]string{""}, args...))
	if err != nil {
		return err
	}
	c, err := a.client() // before several goroutines need it
	if err != nil {
		return err
	}
	c.KeepConnections(fanout.Window + 1)
	source := fanout.Source{
		List: func(ctx context.Context, after string, limit int) (names []string, err error) {
			page := f
			page.After = after
			return fetch(ctx, a, func(ctx context.Context, c *httpapi.Client) ([]string, error) {
				return c.GroupNames(ctx, typeName, page, limit)
			})
		},
		Ask: func(ctx context.Context, name string) (any, bool, error) {
			// Without the type, a group that has ended since it was listed does not answer from the state of a new one.
			result, err := fetch(ctx, a, func(ctx context.Context, c *httpapi.Client) ([]byte, error) {
				return c.Query(ctx, httpapi.Operation{Group: name, Name: args[0], Argument: argument}, local, stale)
			})
			return result, httpapi.KindOf(err) != httpapi.KindNotFound || !a.isGone(ctx, name), err
		},
		Overloaded: func(err error) bool { return httpapi.KindOf(err) == httpapi.KindOverloaded },
	}
	printed, failed, last := 0, 0, ""
	for answer, err := range source.All(ctx, f.After) {
		result, _ := answer.Value.([]byte) // the last error has none
		line := answerLine{Group: answer.Group, Result: result}
		if err != nil && (answer.Group == "" || concernsAll(err)) {
			if printed > 0 {
				fmt.Fprintf(a.errs, "fleetctl: stopped after %d groups; to continue, add --after %s\n", printed, quote.Shell(last))
			}
			return err
		}
		if err != nil {
			line.Error = inWords(err.Error())
			failed++
		}
		if err := a.printIndented(line, ""); err != nil {
			return err
		}
		printed, last = printed+1, answer.Group
	}
	if failed > 0 {
		return failure(fmt.Sprintf("%d of %d groups gave no result", failed, printed), `see the lines with "error"`, httpapi.KindInternal)
	}
	if printed == 0 {
		fmt.Fprintln(a.errs, "fleetctl: no group matches")
	}
	return nil
}

// isGone tells a group that is not found from an operation that is not.
func (a *app) isGone(ctx context.Context, name string) bool {
	_, err := ask(ctx, a, api.GroupStatus, api.About{Group: name})
	return httpapi.KindOf(err) == httpapi.KindNotFound
}

// concernsAll reports whether the next groups would fail like one has: for the operation, its argument, the token or the node.
func concernsAll(err error) bool {
	switch httpapi.KindOf(err) {
	case httpapi.KindNotFound, httpapi.KindInvalid, httpapi.KindForbidden, httpapi.KindUnreachable:
		return true
	}
	return false
}
