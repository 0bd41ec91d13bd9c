package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/fleetage"
	"github.com/raftfleet/raftfleet/fleet/fleets3"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/base/textfile"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/cluster/backup/series"
	"github.com/raftfleet/raftfleet/internal/transport/credentials"
)

const s3Help = "\n\n" +
	"FILE can also be an S3 URL, s3://BUCKET/PREFIX/NAME.backup. If you give only s3://BUCKET/PREFIX, a\n" +
	"new backup is named after the current time, and commands that read a backup use the newest one.\n" +
	"Provide credentials in $AWS_ACCESS_KEY_ID and $AWS_SECRET_ACCESS_KEY, or in the file that\n" +
	"$FLEET_S3_CREDENTIALS_FILE names. For a provider other than Amazon, also set $AWS_ENDPOINT_URL."

// storage reads and writes the backups of one command, in files and in S3.
type storage struct {
	ctx  context.Context
	app  *app
	keys *fleetage.Identities // or nil

	// older is the backup before the one that resolve has last chosen in a folder, or "".
	older string
	// choice is set by the command, and point by files if it finds a continuous backup.
	choice pointChoice
	point  *chosenPoint

	mu      sync.Mutex
	folders map[string]*fleets3.Store
}

func (a *app) storage(ctx context.Context) *storage {
	return &storage{ctx: ctx, app: a, folders: make(map[string]*fleets3.Store)}
}

func identityFlag(cmd *cobra.Command, file *string) {
	cmd.Flags().StringVar(file, "identity", "", "file with the age private keys for an encrypted backup; they never leave this machine")
}

// decryptWith makes join decrypt, unless file is empty.
func (s *storage) decryptWith(file string) error {
	if file == "" {
		return nil
	}
	text, err := credentials.ReadSecret(file)
	if err == nil {
		s.keys, err = fleetage.ParseIdentities(text)
	}
	if err != nil {
		return usagef("give a file with private age keys", "--identity: %v", err)
	}
	return nil
}

// encrypting returns a function that encrypts what write writes, for the public keys in a file.
func encrypting(file string, write func(io.Writer) error) (func(io.Writer) error, error) {
	var keys *fleetage.Recipients
	text, err := textfile.Read(file)
	if err == nil {
		keys, err = fleetage.ParseRecipients(text)
	}
	if err != nil {
		return nil, usagef("give a file with public age keys", "--recipients: %v", err)
	}
	return func(w io.Writer) error { return keys.Encrypt(w, write) }, nil
}

// asFolder reports whether a path is the URL of a folder, and then ends it with a slash.
func asFolder(path string) (string, bool) {
	if _, _, isFile := seriesFile(path); isFile {
		return path, false
	}
	if !fleets3.IsURL(path) || strings.HasSuffix(path, ".backup") && strings.Count(path, "/") > 2 {
		return path, false
	}
	return strings.TrimSuffix(path, "/") + "/", true
}

// locate splits a URL at its last slash. The folder is nil for a local path.
func (s *storage) locate(path string) (folder *fleets3.Store, name string, err error) {
	if !fleets3.IsURL(path) {
		return nil, path, nil
	}
	if i := strings.LastIndexByte(path, '/'); i >= len("s3://") {
		path, name = path[:i+1], path[i+1:]
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.folders[path] == nil {
		if s.folders[path], err = fleets3.New(path, fleets3.FromEnvironment(s.app.env)); err != nil {
			return nil, "", usagef("see fleetctl backup create --help", "%v", err)
		}
	}
	return s.folders[path], name, nil
}

// Open implements backup.Storage.
func (s *storage) Open(path string) (f io.ReadCloser, err error) {
	folder, name, err := s.locate(path)
	switch {
	case err != nil:
	case folder == nil:
		f, err = os.Open(path)
	default:
		f, err = folder.Open(s.ctx, name)
	}
	return f, err
}

// Beside implements backup.Storage.
func (s *storage) Beside(path string) (paths []string, err error) {
	folder, _, err := s.locate(path)
	if err != nil {
		return nil, err
	}
	if folder != nil {
		sizes, err := folder.List(s.ctx)
		for _, name := range slices.Sorted(maps.Keys(sizes)) {
			paths = append(paths, folder.String()+name)
		}
		return paths, err
	}
	entries, err := os.ReadDir(filepath.Dir(path))
	for _, e := range entries {
		if e.Type().IsRegular() {
			paths = append(paths, filepath.Join(filepath.Dir(path), e.Name()))
		}
	}
	return paths, err
}

// files returns the files of a backup, the newest first.
func (s *storage) files(given []string) (files []string, err error) {
	if files, err = s.pointFiles(given); files != nil || err != nil {
		return files, err
	}
	files = make([]string, len(given))
	for i, path := range given {
		if files[i], err = s.resolve(path); err != nil {
			return nil, err
		}
	}
	files, err = backup.Files(s, files...)
	return files, backupError(err)
}

// join reads files one after the other, and decrypts them if it has keys.
func (s *storage) join(files []string) io.ReadCloser {
	open := func(path string) (io.ReadCloser, error) {
		f, err := s.Open(path)
		if err == nil && s.point != nil && s.choice.checksAll {
			f = s.point.checking(path, f)
		}
		return f, err
	}
	if s.keys == nil {
		return series.Join(files, open, nil)
	}
	return series.Join(files, open, s.keys.Decrypt)
}

// write creates a backup, and returns its path. It replaces no backup but previous, which is the path that an earlier attempt has returned,
// or "". previous stays if write fails.
func (s *storage) write(path, previous string, write func(io.Writer) error) (string, error) {
	path, _ = asFolder(path)
	folder, name, err := s.locate(path)
	switch {
	case err != nil:
		return "", err
	case folder == nil && previous != "":
		return path, writeOver(path, write)
	case folder == nil:
		return path, writeNew(path, write)
	case name != "" && previous != "":
		return "", errors.New("an object in S3 is never replaced")
	case name == "":
		name = time.Now().UTC().Format("20060102T150405.000Z") + ".backup"
	}
	path = folder.String() + name
	if err := folder.Write(s.ctx, name, write); errors.Is(err, fs.ErrExist) {
		return "", usagef("give another name, or remove the object first", "%s exists", path)
	} else if err != nil {
		return "", err
	}
	if previous != "" {
		if err := folder.Remove(s.ctx, strings.TrimPrefix(previous, folder.String())); err != nil {
			fmt.Fprintln(s.app.errs, "warning: the disturbed backup stays: "+quote.Line(err.Error()))
		}
	}
	if err := folder.Clean(s.ctx, func(other string) bool { return other == name }); err != nil {
		fmt.Fprintln(s.app.errs, "warning: "+quote.Line(err.Error()))
	}
	return path, nil
}

// verifyEncrypted checks the checksums of files, which needs no key. It returns what the list of the newest one says.
func (s *storage) verifyEncrypted(files []string) (found verified, err error) {
	for _, path := range slices.Backward(files) {
		f, err := s.Open(path)
		if err != nil {
			return found, err
		}
		head, entries, err := backup.ReadList(f)
		if f.Close(); err != nil {
			return found, backupError(fmt.Errorf("%s: %w", path, err))
		}
		if head.Fuzzy && path == files[0] {
			return found, backupError(fmt.Errorf("%s: %w", path, backup.ErrFuzzy))
		}
		has := backup.Describe(head, entries)
		found.Restored = view.Restored{Groups: has.Groups, Damaged: []string{}, Missing: []string{}, Unconfirmed: has.Unconfirmed}
		found.checked = head.Verdict.Checked
		for _, m := range has.Missing {
			found.Missing = append(found.Missing, m.Group)
		}
	}
	fmt.Fprintln(s.app.errs, "warning: the backup is encrypted, so only its checksums were verified: give --identity to prove that your key opens it")
	return found, nil
}
