//lint:file-ignore SA1019 This file tests the deprecated settings.

package main

import (
	"log/slog"
	"strings"
	"testing"
	"time"
)

func TestSettingsOfRelease1(t *testing.T) {
	for name, given := range map[string]struct {
		args        []string
		environment map[string]string
		file        string
	}{
		"flags":     {args: []string{"--founders", "2", "--settle", "5s"}},
		"variables": {environment: map[string]string{"FLEET_FOUNDERS": "2", "FLEET_SETTLE": "5s"}},
		"file":      {file: "founders = 2\nsettle = '5s'\n"},
	} {
		s, err := load(t, append(given.args, "--in-memory"), given.environment, given.file)
		if err != nil {
			t.Fatal(name, err)
		}
		var log strings.Builder
		c, err := s.config(slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil || c.Founders != 2 || c.Settle != 5*time.Second || strings.Count(log.String(), "is deprecated") != 2 {
			t.Errorf("%s: Founders is %d and Settle %s: %v\n%s", name, c.Founders, c.Settle, err, &log)
		}
	}
}
