package main

import (
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/internal/daemon/cli"
)

// load reads settings from flags, an environment and the text of a file.
func load(t *testing.T, flags []string, environment map[string]string, file string) (settings, error) {
	t.Helper()
	name := ""
	if file != "" {
		name = filepath.Join(t.TempDir(), "fleetd.toml")
		if err := os.WriteFile(name, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	given := pflag.NewFlagSet("test", pflag.ContinueOnError)
	s := defaultSettings()
	s.bind(given)
	if err := given.Parse(flags); err != nil {
		t.Fatal(err)
	}
	lookup := func(name string) (string, bool) { v, ok := environment[name]; return v, ok }
	return loadSettings(given, lookup, name)
}

func TestAFlagCountsBeforeAVariableBeforeTheFile(t *testing.T) {
	s, err := load(t,
		[]string{"--name", "flag", "--join", "a:1", "--join", "b:2,c:3", "--label", "http=http://h:1/?a=b", "--label", "c=d"},
		map[string]string{"FLEET_NAME": "variable", "FLEET_ZONE": "variable", "FLEET_JOIN": "x:9", "FLEET_DRAIN_TIMEOUT": "5s"},
		"name = 'file'\nzone = 'file'\nweight = 3\npurge-after = '1h'\nlocal = true\njoin = ['y:8', 'z:7']\nlog-format = 'json'\n[label]\nold = 'x'\n")
	if err != nil {
		t.Fatal(err)
	}
	if s.Name != "flag" || s.Zone != "variable" || s.Weight != 3 || !s.Local || s.LogFormat != "json" {
		t.Errorf("got name %q, zone %q, weight %d, local %v, log format %q", s.Name, s.Zone, s.Weight, s.Local, s.LogFormat)
	}
	if time.Duration(s.PurgeAfter) != time.Hour || time.Duration(s.DrainTimeout) != 5*time.Second {
		t.Errorf("got purge after %s and drain timeout %s", s.PurgeAfter, s.DrainTimeout)
	}
	if !slices.Equal(s.Join, []string{"a:1", "b:2", "c:3"}) {
		t.Errorf("got join %q: what is given by flags must replace, not add to, what came before", s.Join)
	}
	if want := (labels{"http": "http://h:1/?a=b", "c": "d"}); !maps.Equal(s.Label, want) {
		t.Errorf("got labels %q, want %q", s.Label, want)
	}
	if s.Listen != defaultSettings().Listen {
		t.Errorf("got listen %q, which nobody set", s.Listen)
	}
}

func TestEverySettingIsAKeyOfTheFile(t *testing.T) {
	var file strings.Builder
	flags := pflag.NewFlagSet("test", pflag.ContinueOnError)
	s := defaultSettings()
	s.bind(flags)
	flags.VisitAll(func(f *pflag.Flag) {
		value := "'" + f.Value.String() + "'"
		switch f.Value.Type() {
		case "int", "bool":
			value = f.Value.String()
		case s.Join.Type():
			value = "['h:1']"
		case s.Label.Type():
			value = "{a = 'b'}"
		}
		file.WriteString(f.Name + " = " + value + "\n")
	})
	if _, err := load(t, nil, nil, file.String()); err != nil {
		t.Fatal(err)
	}
}

func TestSizesAreWrittenLikeGOMEMLIMIT(t *testing.T) {
	for text, want := range map[string]cli.ByteCount{"0": 0, "1000": 1000, "1000B": 1000, "512MiB": 512 << 20, "3TiB": 3 << 40} {
		var size, again cli.ByteCount
		if err := size.Set(text); err != nil || size != want {
			t.Errorf("%s is %d: %v", text, size, err)
		}
		if err := again.Set(size.String()); err != nil || again != want {
			t.Errorf("%s becomes %s: %v", text, size, err)
		}
	}
	for _, text := range []string{"", "GiB", "-1", "1.5GiB", "2G", "2 GiB", "2GiBGiB", "9999999TiB"} {
		if err := new(cli.ByteCount).Set(text); err == nil {
			t.Errorf("%q is a size", text)
		}
	}
}

func TestWhatIsWrongIsNamedWithItsPlace(t *testing.T) {
	tests := []struct {
		what        string
		environment map[string]string
		file        string
		want        []string
	}{
		{"an unknown key", nil, "name = 'a'\npurge_after = '1m'\n", []string{"fleetd.toml:2", `"purge_after"`}},
		{"a table", nil, "\n[node]\nname = 'a'\n", []string{"fleetd.toml:2", `"node"`}},
		{"a negative duration", nil, "stabilization-window = '-1s'\n", []string{"fleetd.toml:1", "stabilization-window", "negative"}},
		{"a bad duration", nil, "stabilization-window = 'soon'\n", []string{"fleetd.toml:1", "stabilization-window", "500ms"}},
		{"a bad size", nil, "member-memory = '2GB'\n", []string{"fleetd.toml:1", "member-memory", "2GiB"}},
		{"a value of the wrong kind", nil, "weight = 'heavy'\n", []string{"fleetd.toml:1", "weight", "wrong type"}},
		{"a duration without a unit", nil, "purge-after = 600\n", []string{"fleetd.toml", "purge-after", `"600s"`}},
		{"the same from a template", nil, "drain-timeout = 30.0\n", []string{"fleetd.toml", "drain-timeout", `"30s"`}},
		{"a list as text", nil, "join = 'a:1,b:2'\n", []string{"fleetd.toml:1", "write a list"}},
		{"labels as text", nil, "label = 'a=b'\n", []string{"fleetd.toml:1", "write a table"}},
		{"typographic quotes", nil, "name = 'a'\r\nzone = “z1”\r\n", []string{"fleetd.toml:2", "“ is a typographic quote"}},
		{"a no-break space", nil, "weight\u00a0= 2\n", []string{"fleetd.toml:1", "column 7", "U+00A0"}},
		{"backslashes", nil, `data = "C:\Users"`, []string{"fleetd.toml:1", "single quotes"}},
		{"upper case", nil, "local = TRUE\n", []string{"fleetd.toml:1", "true or false"}},
		{"text without quotes", nil, "zone = z1\n", []string{"fleetd.toml:1", "text in quotes"}},
		{"a decimal comma", nil, "weight = 1,5\n", []string{"fleetd.toml:1", "whole number"}},
		{"bad syntax", nil, "name = 'a'\nzone\n", []string{"fleetd.toml:2"}},
		{"a bad variable", map[string]string{"FLEET_WEIGHT": "heavy"}, "", []string{"FLEET_WEIGHT", `"heavy"`, "number"}},
		{"a bad label", map[string]string{"FLEET_LABEL": "a=b,c"}, "", []string{"FLEET_LABEL", "want key=value"}},
		{"a bad level", map[string]string{"FLEET_LOG_LEVEL": "loud"}, "", []string{"FLEET_LOG_LEVEL", "debug, info, warn or error"}},
	}
	for _, test := range tests {
		t.Run(test.what, func(t *testing.T) {
			_, err := load(t, nil, test.environment, test.file)
			if err == nil {
				t.Fatal("it was taken")
			}
			for _, want := range test.want {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("%q does not say %q", err, want)
				}
			}
		})
	}
}

func TestZeroAndNanosecondsNeedNoUnit(t *testing.T) {
	s, err := load(t, nil, nil, "drain-timeout = 0\npurge-after = 60_000_000_000\nweight = 5\n")
	if err != nil || s.DrainTimeout != 0 || s.PurgeAfter.String() != "1m0s" {
		t.Errorf("drain-timeout %s, purge-after %s: %v", s.DrainTimeout, s.PurgeAfter, err)
	}
}

func TestSettingsThatCannotBeAreUsageErrors(t *testing.T) {
	empty := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(empty, []byte("\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	tests := map[string][]string{
		"--data":                  nil,
		"add --erase-every":       {"--in-memory", "--erase-history"},
		"add --erase-history":     {"--in-memory", "--erase-every", "1h", "--erase-history-prefix", "a/"},
		"cannot be used together": {"--data", "x", "--in-memory"},
		"--weight":                {"--in-memory", "--weight", "0"},
		"--label: label is empty": {"--in-memory", "--label", "=x"},
		"--gossip":                {"--in-memory", "--gossip", "nowhere"},
		"admin token":             {"--in-memory", "--admin-token-file", "/nowhere/at/all"},
		`--join is "h"`:           {"--in-memory", "--join", "g:1,h"},
		"--join is \"h:0\"":       {"--in-memory", "--join", "h:0"},
		"--listen":                {"--in-memory", "--listen", "127.0.0.1:99999"},
		"--admin is":              {"--in-memory", "--admin", "127.0.0.1:many"},
		"--purge-after is 0s":     {"--in-memory", "--purge-after", "0s"},
		`--zone "a b"`:            {"--in-memory", "--zone", "a b"},
		"or --insecure if":        {"--in-memory", "--listen", "0.0.0.0:7947"},
		"give --gossip-keys-file": {"--in-memory", "--gossip", "10.0.0.1:7946"},
		"is empty":                {"--in-memory", "--admin-token-file", empty},
	}
	for want, flags := range tests {
		s, err := load(t, flags, nil, "")
		if err != nil {
			t.Fatal(err)
		}
		_, err = s.config(slog.New(slog.DiscardHandler))
		if err == nil {
			t.Errorf("%q was taken", flags)
			continue
		}
		if _, usage := err.(usageError); !usage || !strings.Contains(oneLine(err), want) {
			t.Errorf("%q: %q is no usage error that says %q", flags, oneLine(err), want)
		}
	}
}

func TestWithoutASettingTheNodeDecidesHowLongItWaitsForQuiet(t *testing.T) {
	for _, test := range []struct {
		flags []string
		want  time.Duration
	}{
		{nil, 0},
		{[]string{"--stabilization-window", "0s"}, 0},
		{[]string{"--stabilization-window", "0s", "--local"}, 0},
		{[]string{"--stabilization-window", "1m"}, time.Minute},
	} {
		s, err := load(t, append([]string{"--in-memory"}, test.flags...), nil, "")
		if err != nil {
			t.Fatal(err)
		}
		c, err := s.config(slog.New(slog.DiscardHandler))
		if err != nil || c.StabilizationWindow != test.want {
			t.Errorf("%q: the node is told %s (%v), not %s", test.flags, c.StabilizationWindow, err, test.want)
		}
	}
	if _, err := load(t, nil, map[string]string{"FLEET_STABILIZATION_WINDOW": "-1s"}, ""); err == nil || !strings.Contains(err.Error(), "negative") {
		t.Errorf("a negative one: %v", err)
	}
	s := settings{InMemory: true, Weight: 1, PurgeAfter: 1, StabilizationWindow: -1}
	if _, err := s.config(slog.New(slog.DiscardHandler)); err == nil || !strings.Contains(err.Error(), "--stabilization-window is -1ns") {
		t.Errorf("a negative one: %v", err)
	}
	var help strings.Builder
	if code := execute([]string{"run", "--help"}, &help, io.Discard); code != 0 || !strings.Contains(help.String(), "0s means the default (default 30s, with --local 2s)") {
		t.Errorf("exit %d, %s", code, help.String())
	}
}

func TestExitCodes(t *testing.T) {
	tests := []struct {
		args []string
		want int
	}{
		{[]string{"version"}, 0},
		{[]string{"run", "--help"}, 0},
		{[]string{"walk"}, exitUsage},
		{[]string{"run"}, exitUsage},
		{[]string{"run", "--weigth", "1"}, exitUsage},
		{[]string{"run", "now"}, exitUsage},
		{[]string{"run", "--config", "/nowhere/at/all"}, exitUsage},
		{[]string{"run", "--in-memory", "--join", "h"}, exitUsage},
		{[]string{"run", "--in-memory", "--purge-after", "-1s"}, exitUsage},
		{[]string{"demo", "--nodes", "2", "--zones", "3"}, exitUsage},
		{[]string{"demo", "--for", "1ms"}, exitUsage},
		{[]string{"run", "--in-memory", "--admin", "0.0.0.0:0", "--gossip", "127.0.0.1:0", "--listen", "127.0.0.1:0"}, exitUsage},
	}
	for _, test := range tests {
		var errs strings.Builder
		if got := execute(test.args, io.Discard, &errs); got != test.want {
			t.Errorf("fleetd %s: exit %d, not %d: %s", strings.Join(test.args, " "), got, test.want, errs.String())
		}
		if test.want != 0 && strings.Count(errs.String(), "\n") != 1 {
			t.Errorf("fleetd %s: %q is not one line", strings.Join(test.args, " "), errs.String())
		}
	}
}

func TestTheExampleFileIsRight(t *testing.T) {
	b, err := os.ReadFile("../../deploy/systemd/fleetd.toml")
	if err != nil {
		t.Fatal(err)
	}
	keys := filepath.Join(t.TempDir(), "gossip.keys")
	if err := os.WriteFile(keys, []byte("AQEBAQEBAQEBAQEBAQEBAQ==\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := load(t, []string{"--in-memory", "--gossip-keys-file", keys, "--admin-token-file", keys}, nil, string(b))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.config(slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
}

// Messages of package fleet name fields of its configuration. Operators know only the flags.
func TestMessagesNameFlags(t *testing.T) {
	onlyInPrograms := []string{
		"Types", "TLS", "AdminTLS", "AdminProfiles", "GroupMetrics", "Registerer", "Defaults",
		"CallTimeout", "Tracer", "Logger", "SnapshotOnClose", "OverloadDelay", "SlowCallThreshold", "CopyRate",
		"SettingWarnings",
	}
	for f := range reflect.TypeFor[fleet.Config]().Fields() {
		text := oneLine(fmt.Errorf("fleet: Config.%s is wrong", f.Name))
		if !slices.Contains(onlyInPrograms, f.Name) && !strings.HasPrefix(text, "--") {
			t.Errorf("%s: %q", f.Name, text)
		}
	}
}
