package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleetage"
	"github.com/raftfleet/raftfleet/fleet/fleets3"
	"github.com/raftfleet/raftfleet/internal/textfile"
)

// applyBackups sets the bucket and the public keys of the regular backups.
func (s *settings) applyBackups(b *fleet.Backups) error {
	if fleets3.IsURL(s.BackupDir) {
		store, err := fleets3.New(s.BackupDir, fleets3.FromEnvironment(os.Getenv))
		if err != nil {
			return fmt.Errorf("--backup-dir: %w", err)
		}
		b.Dir, b.Store = "", store
	}
	if s.BackupRecipients == "" {
		return nil
	}
	if s.BackupDir == "" {
		return errors.New("--backup-recipients encrypts only regular backups: give --backup-dir too, or use fleetctl backup create --recipients")
	}
	text, err := textfile.Read(s.BackupRecipients)
	if err == nil {
		b.Encrypter, err = fleetage.ParseRecipients(text)
	}
	if err != nil {
		return fmt.Errorf("--backup-recipients: %w", err)
	}
	return nil
}
