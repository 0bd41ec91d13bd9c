package backup

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net/url"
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
	Dir       string
	Store     view.BackupStore     // if set, takes the place of Dir
	Encrypter view.BackupEncrypter // or nil
	Every     time.Duration
	Keep      int
	Node      string // its name is part of the names of the files, so that nodes can share a folder
	Exec      *exec.Scope
	Log       *slog.Logger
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
	err := s.open(ctx)
	for {
		if err != nil && ctx.Err() == nil {
			s.Log.Error("no backup was made", "dir", s.Location(), "error", err)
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

func (s *Schedule) folder() folder {
	if s.Store != nil {
		return storeFolder{s.Store, s.Log, s.ending("")}
	}
	return localFolder(s.Dir)
}

// Location names the folder.
func (s *Schedule) Location() string {
	if s.Store != nil {
		return s.Store.String()
	}
	return s.Dir
}

// clean removes what interrupted backups of this node have left.
func (s *Schedule) clean(ctx context.Context) error {
	if err := s.folder().prepare(ctx, func(name string) bool { return s.owns(name, complete, marker) }); err != nil {
		return err
	}
	sizes, err := s.folder().list(ctx)
	if err != nil {
		return err
	}
	return s.remove(ctx, s.files(sizes, unfinished))
}

// open finds the newest backup in the folder, and removes what a crash has left.
func (s *Schedule) open(ctx context.Context) error {
	if err := s.clean(ctx); err != nil {
		return err
	}
	sizes, err := s.folder().list(ctx)
	files := s.files(sizes, complete, incomplete)
	if err != nil || len(files) == 0 {
		return err
	}
	newest := files[len(files)-1]
	began, err := time.Parse(fileTime, newest[:len(fileTime)])
	if err != nil {
		return err
	}
	s.update(func(now *Status) { now.Last, now.Bytes = began, sizes[newest] })
	return nil
}

// ending returns how the names of this node's files end.
func (s *Schedule) ending(kind string) string { return "-" + url.PathEscape(s.Node) + kind }

// owns reports whether a name is that of a file of this node, of one of the kinds.
func (s *Schedule) owns(name string, kinds ...string) bool {
	return slices.ContainsFunc(kinds, func(kind string) bool {
		return len(name) == len(fileTime+s.ending(kind)) && strings.HasSuffix(name, s.ending(kind))
	})
}

// files returns the names of this node's files of some kinds, the oldest first. Those of the future were made while the clock was ahead,
// and count as the oldest.
func (s *Schedule) files(sizes map[string]int64, kinds ...string) []string {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(sizes)), func(name string) bool { return !s.owns(name, kinds...) })
	now := s.Exec.Now().UTC().Format(fileTime)
	past, _ := slices.BinarySearchFunc(names, now, func(name, now string) int {
		if name[:len(fileTime)] <= now {
			return -1
		}
		return 1
	})
	return slices.Concat(names[past:], names[:past])
}

func (s *Schedule) remove(ctx context.Context, names []string) error {
	for _, name := range names {
		if err := s.folder().remove(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

var errEmpty = errors.New("there is nothing to back up")

// make makes a backup, and removes the oldest ones. It keeps no backup of a fleet without groups, or of one that is being restored.
func (s *Schedule) make(ctx context.Context) error {
	if s.Store != nil { // it may have been out of reach when the last upload failed
		if err := s.clean(ctx); err != nil {
			return err
		}
	}
	began := s.Exec.Now()
	stem, kind := began.UTC().Format(fileTime)+s.ending(""), complete
	var made view.Backup
	create := func(w io.Writer) (err error) {
		if made, err = s.Create(ctx, w); len(made.Missing) > 0 {
			kind = incomplete
		} else if err == nil && made.Groups == 0 {
			err = errEmpty
		}
		return err
	}
	err := s.folder().write(ctx, stem, func(w io.Writer) (_ string, err error) {
		if s.Encrypter != nil {
			err = s.Encrypter.Encrypt(w, create)
		} else {
			err = create(w)
		}
		return kind, err
	})
	if s.empty = errors.Is(err, errEmpty) || errors.Is(err, ErrRestoring); s.empty {
		s.update(func(now *Status) { now.Last, now.Missing = began, nil })
		return nil
	}
	if err != nil {
		return err
	}
	file := stem + kind
	sizes, err := s.folder().list(ctx)
	if err != nil {
		return err
	}
	took := s.Exec.Now().Sub(began)
	s.update(func(now *Status) { now.Last, now.Bytes, now.Took, now.Missing = began, sizes[file], took, made.Missing })
	s.Log.Info("a backup was made", "file", s.folder().path(file), "groups", made.Groups, "missing", len(made.Missing), "bytes", sizes[file], "took", took)
	return s.removeOld(ctx, s.files(sizes, complete, incomplete), file)
}

// history identifies the fleet that a backup is of, until its data folders are restored. It is zero for a file that is not understood.
type history struct {
	fleet    ident.FleetID
	restored string
}

func (s *Schedule) historyOf(ctx context.Context, name string) (history, error) {
	f, err := s.folder().open(ctx, name)
	if err != nil {
		return history{}, err
	}
	defer f.Close()
	r, err := NewReader(f)
	if notUnderstood(err) {
		return history{}, nil
	} else if err != nil {
		return history{}, err
	}
	return history{r.Head.Fleet, r.Head.Restored}, nil
}

// removeOld removes the backups that are too many. It keeps the newest complete one: a group that lost its quorum may be in no other.
// Only backups with the history of the newest one count. The others may be all that is left of a fleet whose nodes have started again
// with empty folders.
func (s *Schedule) removeOld(ctx context.Context, all []string, newest string) error {
	present, err := s.historyOf(ctx, newest)
	if err != nil {
		return err
	}
	found := len(all)
	all = slices.DeleteFunc(all, func(name string) bool {
		h, err := s.historyOf(ctx, name)
		return err != nil || h != present
	})
	if others := found - len(all); others > 0 {
		s.Log.Warn("backups of another fleet, or of a time before the data folders were restored, are never removed: remove them when they are not needed",
			"dir", s.Location(), "files", others)
	}
	old := slices.Clone(all[:max(0, len(all)-s.Keep)])
	for _, name := range slices.Backward(all) {
		if len(name) == len(fileTime+s.ending(complete)) {
			old = slices.DeleteFunc(old, func(other string) bool { return other == name })
			break
		}
	}
	return s.remove(ctx, old)
}
