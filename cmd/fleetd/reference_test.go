package main

import (
	"reflect"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/raftfleet/raftfleet/internal/testing/documents"
)

func TestReference(t *testing.T) {
	const page = "../../docs/reference/fleetd.md"
	keys := make(map[string]bool)
	for f := range reflect.TypeFor[settings]().Fields() {
		keys[f.Tag.Get("toml")] = true
	}
	root := newRoot()
	documents.Generated(t, page, "index", documents.CommandIndex(root))
	var rows [][]string
	documents.Generated(t, page, "commands", documents.CommandSections(root, func(cmd *cobra.Command) string {
		if cmd.Name() != "run" {
			return documents.Flags(cmd.LocalFlags())
		}
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if !keys[f.Name] && f.Name != "config" {
				t.Errorf("the page says that each flag has a key of the same name in the file, but --%s has none", f.Name)
			}
			name, byDefault, meaning := documents.Flag(f)
			rows = append(rows, []string{name, documents.Code(environmentName(f.Name)), byDefault, meaning})
		})
		return "The flags are listed under [Settings](#settings).\n\n"
	}))
	documents.Generated(t, page, "settings", documents.Table([]string{"Flag", "Variable", "Default", "Meaning"}, rows))
}
