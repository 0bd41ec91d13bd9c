package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleetage"
	"github.com/raftfleet/raftfleet/fleet/fleets3"
	"github.com/raftfleet/raftfleet/internal/base/textfile"
)

// applyBackups sets the continuous backup, and the bucket and the public keys of all regular backups.
func (s *settings) applyBackups(b *fleet.Backups) error {
	b.Continuous, b.Window = time.Duration(s.BackupContinuous), time.Duration(s.BackupWindow)
	if fleets3.IsURL(s.BackupDir) {
		if s.S3PartMiB != 0 && (s.S3PartMiB < 5 || s.S3PartMiB > 1024) {
			return fmt.Errorf("--s3-part-mib is %d: give 5 to 1024, or 0 for the default", s.S3PartMiB)
		}
		o := fleets3.FromEnvironment(os.Getenv)
		o.CredentialsFile, o.PartMiB = cmp.Or(s.S3CredentialsFile, o.CredentialsFile), s.S3PartMiB
		store, err := fleets3.New(s.BackupDir, o)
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
