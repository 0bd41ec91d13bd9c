package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/raftfleet/raftfleet/fleet/fleets3"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi/admintest"
	"github.com/raftfleet/raftfleet/internal/testing/seaweed"
)

func (s *stand) backup(wantCode int, wantText string, args ...string) {
	s.t.Helper()
	if code, out, errs := s.run(append([]string{"backup"}, args...)...); code != wantCode || !strings.Contains(out+errs, wantText) {
		s.t.Errorf("%q: exit %d\n%s%s", args, code, out, errs)
	}
}

// encryptedChain writes and reads two encrypted backups in a folder, and returns the file with the private key.
func (s *stand) encryptedChain(folder string) string {
	public, private := filepath.Join(s.t.TempDir(), "public"), filepath.Join(s.t.TempDir(), "private")
	key, err := age.GenerateHybridIdentity()
	if err = errors.Join(err, os.WriteFile(public, fmt.Appendln(nil, key.Recipient()), 0o644), os.WriteFile(private, fmt.Appendln(nil, key), 0o600)); err != nil {
		s.t.Fatal(err)
	}
	monday, tuesday := folder+"monday.backup", folder+"tuesday.backup"
	s.backup(exitUsage, "--recipients", "create", monday, "--recipients", "")
	s.backup(0, "has 2 groups", "create", monday, "--recipients", public)
	s.backup(exitUsage, "exists", "create", monday)
	s.node.Do(func(n *admintest.Node) { n.Groups[1].Commit++ })
	s.backup(0, "1 group did not change", "create", tuesday, "--since", monday, "--recipients", public)
	s.backup(0, " bytes were written", "create", "-", "--since", tuesday)
	s.backup(0, "this one will not be", "create", "-", "--since", tuesday)
	s.backup(0, "orders", "inspect", tuesday)
	s.backup(0, "only its checksums", "verify", tuesday)
	s.backup(0, tuesday+" and "+monday, "verify", tuesday, "--identity", private)
	s.backup(exitUsage, "--identity", "restore", tuesday)
	s.backup(0, "2 groups restored", "restore", tuesday, "--identity", private)
	return private
}

func TestEncryptedBackups(t *testing.T) { newStand(t).encryptedChain(t.TempDir() + "/") }

func TestBackupsInS3(t *testing.T) {
	server, s := seaweed.Start(t), newStand(t)
	maps.Copy(s.env, server.Env)
	const folder = "s3://" + seaweed.Bucket + "/fleet/"
	s.backup(exitNotFound, "check the prefix", "verify", folder)
	private := s.encryptedChain(folder)
	s.backup(0, "newest backup is "+folder+"tuesday.backup", "restore", folder, "--identity", private)
	bucket, err := fleets3.New(folder, fleets3.FromEnvironment(func(name string) string { return s.env[name] }))
	if err == nil {
		err = bucket.Write(t.Context(), "tuesday.backup.incomplete", func(io.Writer) error { return nil })
	}
	if err != nil {
		t.Fatal(err)
	}
	s.backup(0, "the newest complete one is "+folder+"monday.backup", "inspect", folder)
	s.backup(0, "Z.backup", "create", folder, "--group", "orders")
	s.backup(exitUsage, "name one backup", "restore", folder)
	s.node.Do(func(n *admintest.Node) { n.Fail = map[string]error{"backup": errors.New("it broke")} })
	s.backup(1, "it broke", "create", folder+"broken.backup")
	s.backup(exitUsage, "does not exist", "inspect", folder+"broken.backup")
}
