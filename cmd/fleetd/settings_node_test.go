package main

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestVariablesFromAFileWithCRLF(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	environment := map[string]string{"FLEET_DATA": dir + "\r", "FLEET_WEIGHT": "2\r", "FLEET_CONFIG": "\r"}
	if s, err := load(t, nil, environment, ""); err != nil || s.Data != dir || s.Weight != 2 {
		t.Errorf("data %q, weight %d, %v", s.Data, s.Weight, err)
	}
	if err := os.Mkdir(dir+"\r", 0o700); err != nil {
		t.Fatal(err)
	}
	if s, err := load(t, nil, environment, ""); err != nil || s.Data != dir+"\r" {
		t.Errorf("the folder of an earlier release is left for %q: %v", s.Data, err)
	}
}

func TestHostsAndDelaysReachTheNode(t *testing.T) {
	for file, want := range map[string][3]time.Duration{
		"": {250 * time.Millisecond, 5 * time.Second, 250 * time.Millisecond},
		"overload-delay = '1s'\nsnapshot-on-close = '0s'\nslow-call-threshold = '2s'": {time.Second, -1, 2 * time.Second},
		"overload-delay = '0s'\nsnapshot-on-close = '1m'\nslow-call-threshold = '0s'": {-1, time.Minute, -1},
	} {
		s, err := load(t, []string{"--in-memory", "--admin-hosts", "a.test, b.test"}, nil, file)
		if err != nil {
			t.Fatal(err)
		}
		c, err := s.config(slog.New(slog.DiscardHandler))
		if got := [3]time.Duration{c.OverloadDelay, c.SnapshotOnClose, c.SlowCallThreshold}; err != nil || got != want || !slices.Equal(c.AdminHosts, []string{"a.test", "b.test"}) {
			t.Errorf("%q: %v, hosts %q, %v", file, got, c.AdminHosts, err)
		}
		s.AdminHosts = addresses{"a.test:80"}
		if _, err := s.config(slog.New(slog.DiscardHandler)); err == nil || !strings.HasPrefix(oneLine(err), "--admin-hosts") {
			t.Errorf("a host with a port: %v", err)
		}
	}
}
