package main

import (
	"os"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/documents"
)

// Every command line of fleetctl in the documents has a command and flags that exist.
func TestCommandsInDocuments(t *testing.T) {
	for _, args := range documents.Commands(t, "../..", "fleetctl") {
		for i := 1; i < len(args); i++ {
			if strings.HasPrefix(args[i], "$") && (args[i-1] == "--as-of" || args[i-1] == "--to") { // a variable of the shell
				args[i] = "10m"
			}
		}
		cmd, rest, err := newRoot(&app{env: os.Getenv}).Find(args)
		if err == nil {
			err = cmd.ParseFlags(rest)
		}
		if err == nil && cmd.HasSubCommands() && cmd.Flags().NArg() > 0 { // in a sentence, the subcommand may be missing
			err = cmd.ValidateArgs(cmd.Flags().Args())
		}
		if err != nil {
			t.Errorf("fleetctl %s: %v", strings.Join(args, " "), err)
		}
	}
}
