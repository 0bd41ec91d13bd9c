package main

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/raftfleet/raftfleet/internal/testing/documents"
)

func TestReferenceOfCommands(t *testing.T) {
	const page = "../../docs/reference/fleetctl.md"
	a := &app{env: func(string) string { return "" }}
	root := newRoot(a)
	documents.Generated(t, page, "index", documents.CommandIndex(root))
	documents.Generated(t, page, "global flags", documents.Flags(root.PersistentFlags()))
	hideOperator(root, a.operator())
	sections, shared := documents.CommandSynopses(root, func(f *pflag.Flag) bool {
		_, usage := pflag.UnquoteUsage(f)
		return sharedFlags[f.Name] == usage
	})
	documents.Generated(t, page, "shared flags", shared)
	documents.Generated(t, page, "commands", sections)
}

// sharedFlags has the descriptions of the flags that the reference explains once. A flag of the same name that means
// something else stays with its command.
var sharedFlags = map[string]string{
	"all": "show all lines",
	"at": "use the newest point of a continuous backup that had ended at this time, " +
		"such as 2026-12-29T09:30:00Z, or 10m for that long ago",
	"group":      "only this group; can be repeated",
	"prefix":     "only groups whose names start with this prefix",
	"type":       "only groups of this type",
	"raw-values": "show columns, times, durations, sql.Null types and json.RawMessage as release 5 did",
	"as-stored":  "show a backup's rows of all versions without their migrations, and add a column with the version",
	"as-of":      "read all objects as they were at this time, such as 2026-12-29T09:30:00Z, or 10m for that long ago",
	"backup":     "read this backup, a file or an S3 URL, instead of the running fleet",
	"partial":    "leave out groups that cannot be read, and name them, instead of failing",
	"action":     "only effects of this action",
	"id":         "only the effect with this id",
	"identity":   "file with the age private keys for an encrypted backup; they never leave this machine",
	"interval":   "time between refreshes with --watch",
	"series":     "use this series, if several fleets have continuous backups in one place",
	"watch":      "refresh the output until interrupted",
	"yes":        "do not ask for confirmation",
}

// hideOperator keeps the page from depending on the machine.
func hideOperator(cmd *cobra.Command, operator string) {
	by := cmd.Flags().Lookup("by")
	if by != nil && by.DefValue == operator {
		by.DefValue = "USER@HOST"
	}
	for _, below := range cmd.Commands() {
		hideOperator(below, operator)
	}
}

func TestReferenceOfExitCodes(t *testing.T) {
	meanings := map[int]string{
		exitDone:        "Success",
		exitError:       "Any error not listed below",
		exitUsage:       "The command line or the request is invalid",
		exitUnreachable: "The node, or a leader that it needs, cannot be reached",
		exitNotFound:    "The node, group, type or operation does not exist",
		exitUnhealthy:   "A check failed, or a backup or erase is incomplete",
		exitRefused:     "The request was refused because it is unsafe",
		exitUnknown:     "The outcome is unknown: the change may have been made",
		exitInterrupted: "A signal interrupted the command",
	}
	kinds := make(map[int][]string)
	for _, kind := range slices.Sorted(maps.Keys(exits)) {
		if meanings[exits[kind]] == "" {
			t.Errorf("describe the exit code %d here", exits[kind])
		}
		kinds[exits[kind]] = append(kinds[exits[kind]], documents.Code(kind))
	}
	var rows [][]string
	for _, code := range slices.Sorted(maps.Keys(meanings)) {
		rows = append(rows, []string{strconv.Itoa(code), meanings[code], strings.Join(kinds[code], ", ")})
	}
	documents.Generated(t, "../../docs/reference/errors.md", "exit codes", documents.Table([]string{"Exit code", "Meaning", "Error kinds"}, rows))
}
