package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

func TestAMisspelledVariableGetsASuggestion(t *testing.T) {
	for name, advice := range map[string]string{
		"FLEET_BACKUP_RECIPIENT":       "did you mean FLEET_BACKUP_RECIPIENTS?",
		"FLEET_BACKUP_RECIPIENTS_FILE": "did you mean FLEET_BACKUP_RECIPIENTS?",
		"FLEET_RECIPIENTS":             "did you mean FLEET_BACKUP_RECIPIENTS?",
		"FLEET_ZOEN":                   "did you mean FLEET_ZONE?",
		"FLEET_DATA_DIR":               "did you mean FLEET_DATA?",
		"FLEET_CERT_TLS":               "did you mean FLEET_TLS_CERT?",
		"FLEET_ADMIN_PORT":             "did you mean FLEET_ADMIN?",
		"FLEET_ADMIN_TOKEN":            "did you mean FLEET_ADMIN_TOKEN_FILE?",
		"FLEET_purge-after":            "did you mean FLEET_PURGE_AFTER?",
		"fleet_join":                   "did you mean FLEET_JOIN?",
		"FLEETD_JOIN":                  "did you mean FLEET_JOIN?",
		"FLEET_COLOR":                  "fleetd run --help lists the settings",
		"FLEET_JOIN ":                  "its name has extra characters, such as a space",
		"\ufeffFLEET_JOIN":             "its name has extra characters, such as a space",
		"FLEET_TOKEN: secret":          "its name has extra characters, such as a space",
	} {
		got := checkVariables([]string{name + "=secret"})
		if len(got) != 1 || !strings.HasSuffix(got[0], advice) || strings.Contains(got[0], "secret") {
			t.Errorf("%q gives %q, want %q", name, got, advice)
		}
	}
}

func TestOtherVariablesGetNoWarning(t *testing.T) {
	environ := []string{
		"PATH=/", "FLEETING=1", "RAFTFLEET_MORE=1", "FLEETD_HOME=/", "fleet_size=3", "=C:=C:\\", "FLEET_JOIN=a:1",
	}
	for _, service := range []string{"FLEET", "FLEET_ADMIN", "FLEET_0", "FLEETD"} {
		for _, rest := range []string{
			"SERVICE_HOST=10.0.0.1", "SERVICE_PORT=7900", "SERVICE_PORT_GOSSIP_UDP=7946", "PORT=tcp://10.0.0.1:7900", "PORT=udp://[fd00::1]:7946",
			"PORT_7900_TCP=tcp://10.0.0.1:7900", "PORT_7900_TCP_PROTO=tcp", "PORT_7946_UDP_PORT=7946", "PORT_7946_SCTP_ADDR=10.0.0.1",
		} {
			environ = append(environ, service+"_"+rest)
		}
	}
	// All that our programs read, and all that our files for deployments set.
	for _, pattern := range []string{"*.go", "../fleetctl/*.go", "../../fleet/fleets3/*.go", "../../deploy/Containerfile", "../../deploy/*/*"} {
		files, _ := filepath.Glob(pattern)
		if len(files) == 0 {
			t.Errorf("there is no file %s", pattern)
		}
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") || file == "variables.go" {
				continue
			}
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, name := range regexp.MustCompile(`\bFLEET_\w+`).FindAllString(string(text), -1) {
				environ = append(environ, name+"=x")
			}
		}
	}
	if got := checkVariables(environ); got != nil {
		t.Error(strings.Join(got, "\n"))
	}
}

func TestTheLogAndTheStatusNameAnUnknownVariable(t *testing.T) {
	t.Setenv("FLEET_BACKUP_RECIPIENT", "secret")
	const warning = "FLEET_BACKUP_RECIPIENT is unknown and has no effect: did you mean FLEET_BACKUP_RECIPIENTS?"
	s := local("misspelled")
	s.InMemory = true
	log, signals, ended := newLogged(), make(chan os.Signal, 1), make(chan error, 1)
	go func() { ended <- run(s, newLogger(log, s.LogLevel, "json"), signals, reloads{}) }()
	defer func() {
		signals <- syscall.SIGTERM
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}()
	text := log.await(t, "node is active")
	if !strings.Contains(text, warning) || strings.Contains(text, "secret") {
		t.Errorf("the log is:\n%s", text)
	}
	client, err := httpapi.NewClient(regexp.MustCompile(`"admin":"(.*?)"`).FindStringSubmatch(text)[1], httpapi.ClientOptions{})
	if err != nil {
		t.Fatal(err)
	}
	status, err := httpapi.Ask(t.Context(), client, api.Status, api.About{})
	if !slices.ContainsFunc(status.Problems, func(p view.Problem) bool { return p.Kind == "setting_ignored" && strings.Contains(p.Reason, warning) }) {
		t.Errorf("the problems are %+v, %v", status.Problems, err)
	}
}
