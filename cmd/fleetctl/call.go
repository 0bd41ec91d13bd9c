package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/jsoninput"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/base/textfile"
)

func newCall(a *app) *cobra.Command {
	var typeName, commandID, key string
	cmd := &cobra.Command{
		Use:   "call GROUP OP [JSON]",
		Short: "Run a command on a group and print its result as JSON",
		Long: "call runs the command OP with a JSON argument, and prints the result as JSON. Pass - to read the\n" +
			"argument from standard input. If the group does not exist yet, pass --type to create it. This works\n" +
			"for types that create their groups on demand, such as kv, lock and queue.\n\n" +
			"The exit code is 7 if the outcome is unknown, which means that the command may have been applied.",
		Example:           "  fleetctl call orders add 1\n  fleetctl call stock put '{\"key\":\"a\",\"value\":\"b\"}' --type kv",
		Args:              arguments("GROUP", "OP", "[JSON]"),
		ValidArgsFunction: a.completeGroups,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case key == "" && cmd.Flags().Changed("idempotency-key"): // as from a variable that is not set
				return usagef("give a key, or leave out the flag", "--idempotency-key is empty")
			case key != "" && commandID != "":
				return usagef("repeat the command as it was sent first", "--idempotency-key and --command-id cannot be used together")
			}
			return a.operate(cmd.Context(), args, func(ctx context.Context, c *httpapi.Client, argument []byte) ([]byte, error) {
				return c.Call(ctx, httpapi.Operation{Group: args[0], Name: args[1], Type: typeName, Argument: argument, Key: key}, commandID)
			})
		},
	}
	addType(cmd, &typeName)
	cmd.Flags().StringVar(&commandID, "command-id", "", "safely retry a command whose outcome was unknown, using the ID from its error")
	cmd.Flags().StringVar(&key, "idempotency-key", "", "key of 1 to 255 bytes; a retry with the same key returns the first result, by default for 24 hours")
	return cmd
}

func addType(cmd *cobra.Command, name *string) {
	cmd.Flags().StringVar(name, "type", "", "type of the group, such as kv; required if the group may not exist yet")
}

const quoteJSON = `quote it for the shell, as in '{"key":"a"}' or '"text"'`

// argument returns the third argument. If it is "-", it is read from stdin.
func (a *app) argument(args []string) ([]byte, error) {
	if len(args) < 3 {
		return nil, nil
	}
	b, what, remedy := []byte(args[2]), "the argument", quoteJSON
	var err error
	if args[2] == "-" {
		what, remedy = "what stdin says", "send one JSON value"
		if b, err = textfile.ReadAll(a.in, "stdin", httpapi.MaxBodyBytes); err != nil {
			return nil, usagef(remedy, "%v", err)
		}
		if len(bytes.TrimSpace(b)) == 0 {
			return nil, usagef("send JSON, or leave out the - for an operation without an argument", "stdin is empty")
		}
	}
	if b, err = jsoninput.Clean(b); err != nil {
		return nil, usagef("use UTF-8", "%s is not JSON: %v", what, err)
	}
	var syntax *json.SyntaxError
	if err := json.Unmarshal(b, new(json.RawMessage)); errors.As(err, &syntax) {
		return nil, usagef(remedy, "%s is not JSON: %v (%s)", what, err, textfile.Place(b, max(0, int(syntax.Offset)-1)))
	}
	return b, nil
}

// operate runs a command or query of a group and prints its result. args are the group, the operation and its argument.
func (a *app) operate(ctx context.Context, args []string, do func(ctx context.Context, c *httpapi.Client, argument []byte) ([]byte, error)) error {
	argument, err := a.argument(args)
	if err != nil {
		return err
	}
	return a.request(ctx, func(ctx context.Context, c *httpapi.Client) error {
		b, err := do(ctx, c, argument)
		if err == nil {
			_, err = fmt.Fprintf(a.out, "%s\n", quote.JSON(bytes.TrimSpace(b)))
		}
		return err
	})
}

func newQuery(a *app) *cobra.Command {
	var typeName string
	var local bool
	var stale time.Duration
	var asOf time.Time
	var all allGroups
	cmd := &cobra.Command{
		Use:   "query GROUP OP [JSON]",
		Short: "Run a query on a group and print its result as JSON",
		Long: "query runs the query OP, and prints the result as JSON. By default the result reflects every command\n" +
			"that was acknowledged before the query started. --local and --stale allow older results.\n\n" +
			"To query many groups, leave out GROUP and use --all with --type or --prefix. The command then asks\n" +
			"16 groups at a time, and prints one line of JSON per group, sorted by name. The output is not a\n" +
			"consistent snapshot, because each group answers at a different time. If a group fails, its line\n" +
			"contains the error, and the exit code is 1.",
		Example:           "  fleetctl query orders get\n  fleetctl query --all --type counter --prefix eu/ get",
		Args:              all.arguments,
		ValidArgsFunction: a.completeGroups,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case stale < 0:
				return usagef("use a duration such as 2s", "--stale is %s", stale)
			case local && stale > 0:
				return usagef("choose one", "--local and --stale cannot be used together")
			case all.on && !asOf.IsZero():
				return usagef("name a group, or use fleetctl sql --as-of", "--all lists the groups of the present, so it cannot be used with --as-of")
			case all.on:
				return a.queryAll(cmd.Context(), typeName, all.filter, args, local, stale)
			}
			return a.operate(cmd.Context(), args, func(ctx context.Context, c *httpapi.Client, argument []byte) ([]byte, error) {
				return c.Query(ctx, httpapi.Operation{Group: args[0], Name: args[1], Type: typeName, Argument: argument, AsOf: asOf}, local, stale)
			})
		},
	}
	addType(cmd, &typeName)
	all.flags(cmd)
	timeFlag(cmd, &asOf, "as-of", "query the object as it was at")
	cmd.Flags().BoolVar(&local, "local", false, "read the member on the node that you are connected to, however stale it is")
	cmd.Flags().DurationVar(&stale, "stale", 0, "accept a result that is at most this old")
	return cmd
}
