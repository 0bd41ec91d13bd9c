package main

import (
	"context"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/term"

	"github.com/raftfleet/raftfleet/internal/base/logformat"
	"github.com/raftfleet/raftfleet/internal/base/quote"
)

// newLogger logs to w, in color if w is a terminal and NO_COLOR is not set.
func newLogger(w io.Writer, level logLevel, format logFormat) *slog.Logger {
	if format == "console" {
		file, ok := w.(interface{ Fd() uintptr })
		color := ok && term.IsTerminal(int(file.Fd())) && os.Getenv("NO_COLOR") == ""
		w = zerolog.ConsoleWriter{Out: w, NoColor: !color, TimeFormat: "15:04:05.000"}
	}
	zerolog.TimeFieldFormat = time.RFC3339Nano
	h := leveled{logformat.Handler(zerolog.NewSlogHandler(zerolog.New(w).With().Timestamp().Logger())), new(slog.LevelVar)}
	h.level.Set(slog.Level(level))
	return slog.New(h)
}

// leveled is a handler whose level can change.
type leveled struct {
	slog.Handler
	level *slog.LevelVar
}

func (h leveled) Enabled(_ context.Context, l slog.Level) bool { return l >= h.level.Level() }
func (h leveled) WithAttrs(a []slog.Attr) slog.Handler {
	return leveled{h.Handler.WithAttrs(a), h.level}
}
func (h leveled) WithGroup(name string) slog.Handler {
	return leveled{h.Handler.WithGroup(name), h.level}
}

// setLevel changes the level of a logger from newLogger, and of all loggers derived from it.
func setLevel(log *slog.Logger, level logLevel) {
	if h, ok := log.Handler().(leveled); ok {
		h.level.Set(slog.Level(level))
	}
}

// oneLine returns the text of an error on one line, with flags in place of configuration fields.
func oneLine(err error) string {
	text := strings.ReplaceAll(strings.TrimSpace(err.Error()), "\n", "; ")
	return quote.Line(inFlags.Replace(strings.TrimPrefix(text, "fleet: ")))
}

// inFlags replaces fields of fleet.Config by the flags that set them.
var inFlags = strings.NewReplacer(
	"Config.AdvertiseGossip", "--advertise-gossip", "Config.AdvertiseListen", "--advertise-listen",
	"Config.TLSFiles", "--tls-cert, --tls-key, --tls-ca", "Config.AdminTLSFiles", "--admin-tls", "Config.AdminToken", "--admin-token-file",
	"Config.AdminHosts", "--admin-hosts", "Config.AdminMaxWatches", "--admin-max-watches", "Config.Keys", "--gossip-keys-file", "Config.Insecure", "--insecure",
	"Config.FleetName", "--fleet", "Config.JoinOnly", "--join-only", "Config.LeaveOnShutdown", "--leave-on-shutdown",
	"Config.DataDir", "--data", "Config.InMemory", "--in-memory", "Config.Name", "--name", "Config.Join", "--join",
	"Config.Gossip", "--gossip", "Config.Listen", "--listen", "Config.Admin", "--admin",
	"Config.Restored", "--restored", "Config.SharedCertificate", "--tls-shared", "Config.Local", "--local",
	"Config.Backups.Continuous", "--backup-continuous", "Config.Backups.Window", "--backup-window",
	"Config.Backups.Dir", "--backup-dir",
	"Config.Backups.Every", "--backup-every", "Config.Backups.Keep", "--backup-keep", "Config.Backups.Rate", "--backup-rate", "Config.Backups", "--backup-dir",
	"Config.Weight", "--weight", "Config.Labels", "--label", "Config.PurgeAfter", "--purge-after", "Config.StabilizationWindow", "--stabilization-window",
	"Config.MemberMemory", "--member-memory", "Config.ScrubEvery", "--scrub-every", "Config.EraseEvery", "--erase-every",
	"Config.EraseHistoryPrefix", "--erase-history-prefix", "Config.EraseHistory", "--erase-history",
)
