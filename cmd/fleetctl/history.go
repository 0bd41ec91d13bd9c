package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/daemon/cli"
)

// timeFlag adds a flag for a time of the past. A duration is resolved once, so that all requests of a command use the same time.
func timeFlag(cmd *cobra.Command, t *time.Time, name, usage string) {
	cmd.Flags().Func(name, usage+timeUsage, func(text string) (err error) {
		*t, _, err = parseMoment(text)
		return err
	})
}

const timeUsage = " this `time`, such as 2026-12-29T09:30:00Z, or 10m for that long ago"

// parseMoment reads a time, or a duration for that long ago.
func parseMoment(text string) (t time.Time, relative bool, err error) {
	if ago, err := parseSpan(text); err == nil && ago >= 0 {
		return time.Now().Add(-ago).UTC(), true, nil
	}
	if t, err = time.Parse(time.RFC3339, text); err != nil || t.Unix() < 0 {
		return t, false, errors.New("want a time with its zone, such as 2026-12-29T09:30:00Z, or a duration such as 10m")
	}
	return t, false, nil
}

// parseSpan is time.ParseDuration, and also reads whole days, such as 7d.
func parseSpan(text string) (time.Duration, error) {
	if days, err := strconv.ParseUint(strings.TrimSuffix(text, "d"), 10, 15); err == nil && strings.HasSuffix(text, "d") {
		return time.Duration(days) * 24 * time.Hour, nil
	}
	return time.ParseDuration(text)
}

// exactTime formats a time so that a flag reads the same time back.
func exactTime(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

func newHistory(a *app) *cobra.Command {
	var f view.HistoryFilter
	cmd := &cobra.Command{
		Use:   "history NAME",
		Short: "List the changes of an object, the newest first",
		Long: "history lists what has changed in an object whose type keeps history: rows, timers and the state.\n" +
			"For an update, OLD and NEW have only the columns that differ. --output json has the whole values,\n" +
			"with the names that their fields have in Go.\n\n" +
			"You can pass a TIME to rewind --to and to --as-of. Both keep the changes at that very time, so to undo\n" +
			"a change, give an earlier time. Changes that have the same time can only go back together.\n\n" +
			"For an object with the name keep, write fleetctl history -- keep.\n" +
			"Your token needs the role \"state\" or \"all\".",
		Example: "  fleetctl history channel/7\n  fleetctl history channel/7 --table posts --key 12 --since 1h",
		Args: func(cmd *cobra.Command, args []string) error {
			if (a.cert == "") != (a.key == "") {
				return usagef("give --cert and --cert-key", "for history, --key selects a row, and --cert-key is the private key of --cert")
			}
			return arguments("NAME")(cmd, args)
		},
		ValidArgsFunction: a.completeGroups,
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.Limit < 1 {
				return usagef("use 1 or more", "--limit is %d", f.Limit)
			}
			return a.showHistory(cmd.Context(), args[0], f)
		},
	}
	cmd.Flags().StringVar(&f.Table, "table", "", "only changes of this table, of '"+view.StateTable+"' or of '"+view.TimersTable+"'")
	cmd.Flags().StringVar(&f.Key, "key", "", "only changes of the row or timer with this key, as the column KEY shows it")
	cmd.Flags().StringVar(&f.Operation, "operation", "", "only changes by this operation")
	timeFlag(cmd, &f.Since, "since", "only changes from")
	timeFlag(cmd, &f.Until, "until", "only changes up to")
	cmd.Flags().IntVar(&f.Limit, "limit", 100, "maximum number of changes")
	cmd.Flags().StringVar(&a.key, "cert-key", "", "file with the private key of the client certificate, which other commands take as --key")
	cmd.AddCommand(newHistoryKeep(a))
	return cmd
}

func (a *app) showHistory(ctx context.Context, name string, f view.HistoryFilter) (err error) {
	var h view.History
	var all []view.Change
	limit := f.Limit
	for more := true; more; more = h.Next != "" && len(all) < limit {
		f.Before, f.Limit = h.Next, min(limit-len(all), 1000)
		if h, err = fetch(ctx, a, func(ctx context.Context, c *httpapi.Client) (view.History, error) { return c.History(ctx, name, f) }); err != nil {
			return err
		}
		all = append(all, h.Changes...)
	}
	if h.Next != "" || len(all) > limit {
		defer fmt.Fprintln(a.errs, "there may be older changes: raise --limit, or give --until")
	}
	if h.Changes, h.Next = append([]view.Change{}, all[:min(len(all), limit)]...), ""; a.json() {
		return a.printJSON(h)
	}
	begins := "is as old as the object"
	if !h.Since.IsZero() {
		begins = fmt.Sprintf("begins at %s, because %s", exactTime(h.Since), h.Cause)
	}
	if !a.noHeaders {
		a.say(nil, "The history of %s %s. It is kept for %s, and has %s.", name, begins, span(h.Keep), byteSize(h.Bytes))
	}
	g := &grid{header: []string{"TIME", "OPERATION", "TOKEN", "TABLE", "KEY", "CHANGE", "OLD", "NEW"}}
	columns := a.newColumnNamer(ctx)
	for _, c := range h.Changes {
		before, after := differing(columns.rename(h.Type, c))
		g.add(exactTime(c.Time), c.Operation, c.Token, c.Table, c.Key, c.Kind, before, after)
	}
	return a.printGrid(g)
}

// differing returns the values of a change without the fields that they share.
func differing(c view.Change) (before, after string) {
	var old, now map[string]json.RawMessage
	if json.Unmarshal(c.Old, &old) != nil || json.Unmarshal(c.New, &now) != nil || old == nil || now == nil {
		return string(c.Old), string(c.New)
	}
	for field, value := range maps.Clone(old) {
		if bytes.Equal(value, now[field]) {
			delete(old, field)
			delete(now, field)
		}
	}
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_, _ = e.Encode(old), e.Encode(now) // they were JSON
	first, second, _ := bytes.Cut(bytes.TrimSpace(b.Bytes()), []byte("\n"))
	return string(first), string(second)
}

func newHistoryKeep(a *app) *cobra.Command {
	var maxBytes cli.ByteCount
	var yes bool
	cmd := &cobra.Command{
		Use:   "keep [TYPE DURATION|off|default]",
		Short: "List how much history each type keeps, or set that for a type",
		Long: "Without arguments, keep lists the types that keep history. With a duration, the objects of TYPE keep\n" +
			"their history for that long, whatever the program says. A history begins when it is turned on.\n" +
			"off deletes the history, and default lets the program's KeepHistory count again.\n\n" +
			"To set a policy, your token needs the role \"all\".",
		Example: "  fleetctl history keep\n  fleetctl history keep channel 24h --max-bytes 4GiB",
		Args:    arguments("[TYPE]", "[DURATION]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 || len(args) == 0 && maxBytes != 0 {
				return usagef("use fleetctl history keep TYPE 24h, or off or default in place of the duration", "a policy needs a type and a duration")
			}
			ctx := cmd.Context()
			all, err := fetch(ctx, a, func(ctx context.Context, c *httpapi.Client) ([]view.HistoryPolicy, error) {
				return c.HistoryPolicies(ctx)
			})
			if err != nil {
				return err
			} else if len(args) == 0 {
				return a.printPolicies(all)
			}
			var now view.HistoryPolicy
			for _, p := range all {
				if p.Type == args[0] {
					now = p
				}
			}
			body, done := httpapi.KeepBody{Keep: new(0.0), MaxBytes: int64(maxBytes)}, "keeps no history"
			switch window, err := parseSpan(args[1]); {
			case args[1] == "default":
				body.Keep, body.Default, done = nil, true, "keeps the history that its program asks for"
			case err == nil && window > 0:
				body.Keep, body.MaxBytes, done = new(window.Seconds()), cmp.Or(body.MaxBytes, now.MaxBytes), "keeps its history for "+span(window.Seconds())
				done += textIf(body.MaxBytes != 0, ", in at most "+byteSize(body.MaxBytes)+" for each object")
			case args[1] != "off":
				return usagef("use a duration such as 24h, off or default", "%q is no time to keep history for", args[1])
			}
			if now.Keep > 0 && (body.Default || *body.Keep < now.Keep || body.MaxBytes < now.MaxBytes) {
				if err := a.proceed(ctx, yes, true, fmt.Sprintf("The objects of type %s will delete the history beyond the new limits, and perhaps more.", quote.Shell(args[0]))); err != nil {
					return err
				}
			}
			return a.change(ctx, sending(httpapi.KeepHistory, args[0], body), map[string]any{"type": args[0], "policy": body}, "type %s %s", args[0], done)
		},
	}
	cmd.Flags().Var(&maxBytes, "max-bytes", "limit for the history of each object, such as 4GiB (default: the present limit, or 1GiB)")
	yesFlag(cmd, &yes)
	return cmd
}

func (a *app) printPolicies(all []view.HistoryPolicy) error {
	if a.json() {
		return a.printJSON(all)
	}
	g := &grid{header: []string{"TYPE", "KEEP", "MAX BYTES", "SET BY", "BEGINS AT"}}
	for _, p := range all {
		g.add(p.Type, cmp.Or(textIf(p.Keep == 0, "off"), span(p.Keep)), byteSize(p.MaxBytes), cmp.Or(textIf(p.Overridden, "operator"), "program"), exactTime(p.Since))
	}
	return a.printGrid(g)
}
