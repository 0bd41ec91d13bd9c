package main

import (
	"io"
	"reflect"
	"testing"

	"github.com/spf13/pflag"

	"github.com/raftfleet/raftfleet/internal/testing/releases"
)

// The commands, flags, settings, variables and exit codes of every release stay.
func TestNamesOfReleases(t *testing.T) {
	n := releases.Names{}
	n.AddCommands(newRoot())
	for _, f := range reflect.VisibleFields(reflect.TypeFor[settings]()) {
		n.Add("setting %s", f.Tag.Get("toml"))
	}
	n.AddVariables(t, ".")
	if _, err := loadSettings(new(pflag.FlagSet), func(name string) (string, bool) {
		n.Add("variable %s", name)
		return "", false
	}, ""); err != nil {
		t.Fatal(err)
	}
	n.Add("exit code %d when done", execute([]string{"version"}, io.Discard, io.Discard))
	n.Add("exit code %d for wrong usage", execute([]string{"version", "--no-such-flag"}, io.Discard, io.Discard))
	n.Add("exit code %d after a failure", exitFailed)
	n.Check(t, "fleetd")
}
