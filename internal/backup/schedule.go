package backup

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/exec"
	"github.com/raftfleet/raftfleet/internal/ident"
)

// Schedule makes backups regularly, and keeps the newest ones in a folder.
type Schedule struct {
	Dir   string
	Every time.Duration
	Keep  int
	Node  string // its name is part of the names of the files, so that nodes can share a folder
	Exec  *exec.Scope
	Log   *slog.Logger
	// Create writes a backup.
	Create func(ctx context.Context, w io.Writer) (view.Backup, error)
	// Turn returns the number of this node among those of the fleet, from 0, and how many there are. Each node has its own part of
	// the interval, so that they do not all read the fleet at the same time.
	Turn func() (number, of int)

	mu     sync.Mutex
	status Status
	empty  bool // there was nothing to back up the last time
}

// Status is the state of a Schedule.
type Status struct {
	Began  time.Time     // when the schedule did
	Last   time.Time     // when the newest backup began, or the last look at a fleet without groups; zero if there is none
	Bytes  int64         // size of its file
	Took   time.Duration // how long it took; 0 if another process has made it
	Failed error         // why the last attempt failed; nil if it succeeded
	// Missing are the groups whose state is not in the newest backup, if this process has made it.
	Missing []view.MissingGroup
}

// The name of a file is the time when the backup began, the name of the node, and one of these.
const (
	complete   = ".backup"
	incomplete = ".incomplete.backup" // the state of at least one group is missing
	unfinished = ".tmp"

	fileTime = "20060102T150405Z"
	// retryAfter is how long after a failure, or a look at a fleet without groups, the next attempt begins, unless Every is shorter.
	retryAfter = 5 * time.Minute
)

// Status returns the present state.
func (s *Schedule) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// Run makes backups until ctx ends. The first one begins at once if the folder has none.
func (s *Schedule) Run(ctx context.Context) {
	s.update(func(now *Status) { now.Began = s.Exec.Now() })
	err := s.open()
	for {
		if err != nil && ctx.Err() == nil {
			s.Log.Error("no backup was made", "dir", s.Dir, "error", err)
		}
		s.update(func(now *Status) { now.Failed = err })
		if wait := s.next().Sub(s.Exec.Now()); wait > 0 && !s.Exec.Sleep(ctx, wait) {
			return
		}
		err = s.make(ctx)
	}
}

func (s *Schedule) update(change func(*Status)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.status)
}

// next returns when the next backup begins.
func (s *Schedule) next() time.Time {
	now, status := s.Exec.Now(), s.Status()
	if status.Failed != nil || s.empty {
		return now.Add(min(retryAfter, s.Every))
	}
	if status.Last.IsZero() || status.Last.After(now) { // the clock was ahead
		return now
	}
	number, of := s.Turn()
	earliest := status.Last.Add(s.Every / 2) // the number of nodes may have changed since
	if earliest.Before(now) {
		earliest = now
	}
	next := earliest.Truncate(s.Every).Add(s.Every * time.Duration(number) / time.Duration(of))
	if next.Before(earliest) {
		next = next.Add(s.Every)
	}
	return next
}

// open finds the newest backup in the folder, and removes what a crash has left.
func (s *Schedule) open() error {
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return err
	}
	left, err := s.files(unfinished)
	if err == nil {
		err = s.remove(left)
	}
	if err != nil {
		return err
	}
	files, err := s.files(complete, incomplete)
	if err != nil || len(files) == 0 {
		return err
	}
	newest := files[len(files)-1]
	info, err := os.Stat(filepath.Join(s.Dir, newest))
	if err != nil {
		return err
	}
	began, err := time.Parse(fileTime, newest[:len(fileTime)])
	if err != nil {
		return err
	}
	s.update(func(now *Status) { now.Last, now.Bytes = began, info.Size() })
	return nil
}

// ending returns how the names of this node's files end.
func (s *Schedule) ending(kind string) string { return "-" + url.PathEscape(s.Node) + kind }

// files returns the names of this node's files of some kinds, the oldest first. Those of the future were made while the clock was ahead,
// and count as the oldest.
func (s *Schedule) files(kinds ...string) ([]string, error) {
	entries, err := os.ReadDir(s.Dir) // sorted by name
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if slices.ContainsFunc(kinds, func(kind string) bool {
			return len(e.Name()) == len(fileTime+s.ending(kind)) && strings.HasSuffix(e.Name(), s.ending(kind))
		}) {
			names = append(names, e.Name())
		}
	}
	now := s.Exec.Now().UTC().Format(fileTime)
	past, _ := slices.BinarySearchFunc(names, now, func(name, now string) int {
		if name[:len(fileTime)] <= now {
			return -1
		}
		return 1
	})
	return slices.Concat(names[past:], names[:past]), nil
}

func (s *Schedule) remove(names []string) error {
	for _, name := range names {
		if err := os.Remove(filepath.Join(s.Dir, name)); err != nil {
			return err
		}
	}
	return nil
}

var errEmpty = errors.New("there is nothing to back up")

// make makes a backup, and removes the oldest ones. It keeps no backup of a fleet without groups, or of one that is being restored.
func (s *Schedule) make(ctx context.Context) error {
	began := s.Exec.Now()
	start, file := filepath.Join(s.Dir, began.UTC().Format(fileTime)), ""
	var made view.Backup
	err := WriteFile(start+s.ending(unfinished), func(w io.Writer) (_ string, err error) {
		made, err = s.Create(ctx, w)
		if file = start + s.ending(complete); len(made.Missing) > 0 {
			file = start + s.ending(incomplete)
		} else if err == nil && made.Groups == 0 {
			err = errEmpty
		}
		return file, err
	})
	if s.empty = errors.Is(err, errEmpty) || errors.Is(err, ErrRestoring); s.empty {
		s.update(func(now *Status) { now.Last, now.Missing = began, nil })
		return nil
	}
	if err != nil {
		return err
	}
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	took := s.Exec.Now().Sub(began)
	s.update(func(now *Status) { now.Last, now.Bytes, now.Took, now.Missing = began, info.Size(), took, made.Missing })
	s.Log.Info("a backup was made", "file", file, "groups", made.Groups, "missing", len(made.Missing), "bytes", info.Size(), "took", took)
	return s.removeOld(filepath.Base(file))
}

// history identifies the fleet that a backup is of, until its data folders are restored. It is zero for a file that is not understood.
type history struct {
	fleet    ident.FleetID
	restored string
}

func (s *Schedule) historyOf(name string) history {
	h, _ := readHead(filepath.Join(s.Dir, name))
	return history{h.Fleet, h.Restored}
}

// removeOld removes the backups that are too many. It keeps the newest complete one: a group that lost its quorum may be in no other.
// Only backups with the history of the newest one count. The others may be all that is left of a fleet whose nodes have started again
// with empty folders.
func (s *Schedule) removeOld(newest string) error {
	all, err := s.files(complete, incomplete)
	if err != nil {
		return err
	}
	present, found := s.historyOf(newest), len(all)
	all = slices.DeleteFunc(all, func(name string) bool { return s.historyOf(name) != present })
	if others := found - len(all); others > 0 {
		s.Log.Warn("backups of another fleet, or of a time before the data folders were restored, are never removed: remove them when they are not needed",
			"dir", s.Dir, "files", others)
	}
	old := slices.Clone(all[:max(0, len(all)-s.Keep)])
	for _, name := range slices.Backward(all) {
		if len(name) == len(fileTime+s.ending(complete)) {
			old = slices.DeleteFunc(old, func(other string) bool { return other == name })
			break
		}
	}
	return s.remove(old)
}
