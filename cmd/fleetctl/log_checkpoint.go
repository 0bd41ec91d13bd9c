package main

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// copiedCheckpoint reads the log's checkpoint from a copy of node.db, because opening the original would lock it.
func copiedCheckpoint(data string) (_ wal.Checkpoints, err error) {
	dir, err := os.MkdirTemp("", "fleetctl-log-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err := copyFile(filepath.Join(dir, databaseFile), filepath.Join(data, databaseFile)); err != nil {
		return nil, err
	}
	// The store refuses a folder without a log.
	if err := os.Mkdir(filepath.Join(dir, walFolder), 0o700); err != nil {
		return nil, err
	}
	s, err := store.Open(dir, store.Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, databaseError(data, dir, err)
	}
	saved, err := s.LoadCheckpoint()
	if err = errors.Join(err, s.Close()); err != nil {
		return nil, databaseError(data, dir, err)
	}
	return savedCheckpoint(saved), nil
}

// databaseError returns an error that names the data folder instead of the copy.
func databaseError(data, copied string, err error) error {
	text := strings.ReplaceAll(err.Error(), copied, data)
	if errors.Is(err, store.ErrCorrupt) {
		return failure(text, "", httpapi.KindUnhealthy)
	}
	return failure(text, "", httpapi.KindInternal)
}

func copyFile(to, from string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}
