package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
)

// No request is sent: the settings only build the store.
func TestSettingsOfS3(t *testing.T) {
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_PROFILE", "FLEET_S3_INSTANCE_CREDENTIALS"} {
		t.Setenv(name, "")
	}
	t.Setenv("AWS_ENDPOINT_URL_S3", "http://127.0.0.1:1")
	s := defaultSettings()
	s.BackupDir, s.S3CredentialsFile = "s3://bucket/shop", filepath.Join(t.TempDir(), "keys")
	var b fleet.Backups
	if err := s.applyBackups(&b); err == nil || !strings.Contains(err.Error(), s.S3CredentialsFile) {
		t.Errorf("without the file: %v", err)
	}
	if err := os.WriteFile(s.S3CredentialsFile, []byte("AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=s\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := s.applyBackups(&b); err != nil || b.Store == nil {
		t.Errorf("with the file: %v", err)
	}
	s.S3PartMiB = 4
	if err := s.applyBackups(&b); err == nil || !strings.Contains(err.Error(), "--s3-part-mib") {
		t.Errorf("with parts that are too small: %v", err)
	}
}
