package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/fleets3"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/cluster/backup/series"
)

const pointHelp = "\n\n" +
	"For a continuous backup, give its directory or S3 prefix in place of FILE. The command uses the newest\n" +
	"point, or with --at the newest point that ended at or before that time. See fleetctl backup ls."

// pointChoice says which point of a continuous backup a command wants.
type pointChoice struct {
	at       time.Time
	relative bool // at was given as a duration
	series   string
	// restore is set by the command of that name, which keeps the point of an interrupted restore.
	restore *view.RestoreOptions
	// checksAll is set by verify, which also reports damage that this point does not suffer from.
	checksAll bool
}

func pointFlags(cmd *cobra.Command, c *pointChoice) {
	cmd.Flags().Func("at", "use the newest point of a continuous backup that had ended at"+timeUsage,
		func(text string) (err error) {
			c.at, c.relative, err = parseMoment(text)
			return err
		})
	cmd.Flags().StringVar(&c.series, "series", "",
		"use this series, if several fleets have continuous backups in one place")
}

// A place is a directory or an S3 prefix, with the continuous backups in it.
type place struct {
	path   string // ends with a separator
	series []*series.Listing
	others []string // the names of the backups that belong to no series
}

// newestOther returns the newest backup of a place that belongs to no series, and when it began.
func (s *storage) newestOther(in *place) (path string, began time.Time) {
	for _, name := range in.others {
		made, named := backup.TimeInName(name)
		if !named {
			if head, err := backup.ReadHead(s, in.path+name); err == nil && !head.Partial {
				made = head.Created
			}
		}
		if made.After(began) {
			path, began = in.path+name, made
		}
	}
	return path, began
}

// placeAt lists a directory or an S3 prefix. It returns nil for the path of a file.
func (s *storage) placeAt(path string) (*place, error) {
	path, inS3 := asFolder(path)
	var store view.BackupStore
	if inS3 {
		folder, _, err := s.locate(path)
		if err != nil {
			return nil, err
		}
		store = folder
	} else if info, err := os.Stat(path); err == nil && info.IsDir() {
		store, path = series.Dir(path), filepath.Clean(path)+string(filepath.Separator)
	} else {
		return nil, nil
	}
	sizes, err := store.List(s.ctx)
	p := &place{path: path, series: series.Split(sizes)}
	for name := range sizes {
		if strings.HasSuffix(name, ".backup") {
			p.others = append(p.others, name)
		}
	}
	return p, err
}

// seriesFile returns the file of a continuous backup that a path names.
func seriesFile(path string) (dir string, f series.File, ok bool) {
	dir, name := filepath.Split(path)
	f, ok = series.Parse(name)
	if dir == "" {
		dir = "."
	}
	return dir, f, ok
}

// A chosenPoint is the point that a command reads.
type chosenPoint struct {
	series.File
	in      *place
	listing *series.Listing
	chain   []series.File
	// continued says that an incomplete restore has chosen the point.
	continued bool

	mu      sync.Mutex
	checked map[string]error // by path
}

// pointFiles returns the paths of a point's files, the newest first, or nil if the arguments name no continuous backup.
func (s *storage) pointFiles(given []string) (paths []string, err error) {
	if s.point != nil && s.point.chain != nil {
		return s.point.paths(), nil
	}
	if len(given) == 1 {
		s.point, err = s.choosePoint(given[0])
	}
	switch {
	case err != nil:
		return nil, err
	case s.point == nil && s.choice.chooses():
		return nil, usagef("give the directory or S3 prefix of a continuous backup, or leave these flags out",
			"--at and --series choose a point of a continuous backup")
	case s.point == nil:
		return nil, nil
	}
	p := s.point
	p.checked = make(map[string]error)
	if p.IsPoint() {
		fmt.Fprintf(s.app.errs,
			"using point %s, with everything that was acknowledged before %s and nothing that was sent after %s\n",
			p.ID, exactTime(p.Start), exactTime(p.End))
	}
	if late := s.choice.at.Sub(p.End); late > time.Minute {
		s.app.warn("that is %s before the time that you gave, but there is no point in between", late.Round(time.Second))
	}
	if p.chain, err = p.listing.Chain(p.File); err != nil {
		return nil, failure(err.Error(), "", httpapi.KindUnhealthy)
	}
	return p.paths(), nil
}

func (p *chosenPoint) paths() (paths []string) {
	for _, f := range p.chain {
		paths = append(paths, p.in.path+f.Name())
	}
	return paths
}

func (c pointChoice) chooses() bool { return !c.at.IsZero() || c.series != "" }

// choosePoint returns nil if a path has only other backups.
func (s *storage) choosePoint(path string) (*chosenPoint, error) {
	if dir, f, ok := seriesFile(path); ok && !s.choice.chooses() {
		return s.namedPoint(dir, f)
	}
	in, err := s.placeAt(path)
	if in == nil || err != nil {
		return nil, err
	}
	if p, err := s.interruptedPoint(in); p != nil || err != nil {
		return p, err
	}
	l, err := series.Pick(in.series, s.choice.series)
	switch {
	case errors.Is(err, series.ErrSeveral):
		return nil, usagef("choose one with --series; fleetctl backup ls shows them", "in %s, %v", in.path, err)
	case err != nil && fleets3.IsURL(path) && !s.choice.chooses():
		return nil, nil
	case err != nil && len(in.series) > 0:
		return nil, failure(fmt.Sprintf("in %s, %v", in.path, err),
			"fleetctl backup ls shows the series and their points", httpapi.KindNotFound)
	case err != nil:
		return nil, failure(fmt.Sprintf("in %s, %v", in.path, err),
			"check the path, or name the file of a backup", httpapi.KindNotFound)
	}
	f, err := l.Choose(s.choice.at)
	if err != nil {
		return nil, failure(err.Error(), "give a later time, or an older full backup", httpapi.KindNotFound)
	}
	if !s.choice.chooses() {
		// While a continuous backup runs, it is at most an interval older than another backup.
		switch other, began := s.newestOther(in); {
		case began.After(f.End.Add(time.Minute)):
			return nil, usagef("name that file, or give --series "+l.Series+" to use the point",
				"the newest point ended at %s, and the backup %s is newer", exactTime(f.End), other)
		case began.After(f.Start):
			s.app.warn("the backup %s is newer than the newest point: name that file to use it", other)
		}
	}
	return &chosenPoint{File: f, in: in, listing: l}, nil
}

// namedPoint returns the chain of one file, which need not be a point.
func (s *storage) namedPoint(dir string, f series.File) (*chosenPoint, error) {
	if f.Kind == series.Base {
		return nil, usagef("give its directory or S3 prefix",
			"%s is the base of a continuous backup, and cannot be used by itself", f.Name())
	}
	in, err := s.placeAt(dir)
	if err != nil {
		return nil, err
	}
	if in != nil {
		for _, l := range in.series {
			if point, ok := l.At(time.Time{}, func(p series.File) bool { return p.ID == f.ID }); ok {
				return &chosenPoint{File: point, in: in, listing: l}, nil
			}
			if slices.ContainsFunc(l.Files, func(other series.File) bool { return other.ID == f.ID }) {
				s.app.warn("this increment is not a point, so it may lack groups or have only a part of a transaction")
				return &chosenPoint{File: f, in: in, listing: l}, nil
			}
		}
	}
	return nil, failure(fmt.Sprintf("%s has no file %s", dir, f.Name()), "see fleetctl backup ls", httpapi.KindNotFound)
}

// interruptedPoint returns the point of an incomplete restore of the same groups, or nil. The newest point and a time
// such as 10m move on, but the groups that are still missing must come from the same point as the others.
func (s *storage) interruptedPoint(in *place) (*chosenPoint, error) {
	if s.choice.restore == nil || len(in.series) == 0 {
		return nil, nil
	}
	status, err := ask(s.ctx, s.app, api.Status, api.About{})
	if err != nil {
		return nil, err
	}
	for _, r := range status.IncompleteRestores {
		for _, l := range in.series {
			f, found := l.At(time.Time{}, func(f series.File) bool { return f.ID == r.Backup })
			if !found || !repeats(s.choice.restore, r) {
				continue
			}
			if !s.choice.mayHaveChosen(l, f) {
				return nil, failure(
					fmt.Sprintf("an incomplete restore of these groups uses point %s, and your flags choose another", f.ID),
					"leave out --at and --series to continue that restore, or end it with fleetctl backup accept", httpapi.KindRefused)
			}
			fmt.Fprintln(s.app.errs, "continuing an incomplete restore")
			return &chosenPoint{File: f, in: in, listing: l, continued: true}, nil
		}
	}
	return nil, nil
}

// mayHaveChosen reports whether an earlier command with the same flags can have chosen a point.
func (c pointChoice) mayHaveChosen(l *series.Listing, point series.File) bool {
	if c.series != "" && c.series != l.Series {
		return false
	}
	now, _ := l.At(c.at, nil)
	return c.at.IsZero() || now.ID == point.ID || (c.relative && c.at.After(point.End))
}

// repeats reports whether some options select the groups of an incomplete restore.
func repeats(o *view.RestoreOptions, r view.IncompleteRestore) bool {
	names, prefix := o.Names, o.Prefix
	if o.As != "" {
		names, prefix = []string{o.As}, ""
	}
	other := slices.ContainsFunc(r.Names, func(name string) bool { return !slices.Contains(names, name) })
	return prefix == r.Prefix && o.Type == r.Type && (len(names) == 0) == (len(r.Names) == 0) && !other
}

// damage returns why a file of the point's series is not intact, or nil. It needs no key.
func (s *storage) damage(f series.File) error {
	p, path := s.point, s.point.in.path+f.Name()
	p.mu.Lock()
	err, known := p.checked[path]
	p.mu.Unlock()
	if known {
		return err
	}
	from, err := s.Open(path)
	if err != nil {
		return err
	}
	defer from.Close()
	return p.record(path, checkFile(path, from))
}

func checkFile(path string, from io.Reader) error {
	head, _, err := backup.ReadList(from)
	if _, f, _ := seriesFile(path); err == nil && head.ID != f.ID {
		err = fmt.Errorf("%w: it has the content of backup %s", backup.ErrDamaged, head.ID)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

func (p *chosenPoint) record(path string, damage error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.checked[path] = damage
	return damage
}

// checking checks a file while it is read, which spares verify a second download.
func (p *chosenPoint) checking(path string, file io.ReadCloser) io.ReadCloser {
	from, to := io.Pipe()
	c := &checkedFile{Reader: io.TeeReader(file, to), file: file, copy: to, done: make(chan struct{})}
	go func() {
		defer close(c.done)
		if checkFile(path, from) == nil {
			p.record(path, nil)
		}
		_, _ = io.Copy(io.Discard, from) // until the file is closed
	}()
	return c
}

type checkedFile struct {
	io.Reader
	file, copy io.Closer
	done       chan struct{}
}

func (c *checkedFile) Close() error {
	c.copy.Close()
	<-c.done
	return c.file.Close()
}

// chainDamage returns why a file of the chosen point is not intact, or nil.
func (s *storage) chainDamage() error {
	if s.point == nil {
		return nil
	}
	for _, f := range s.point.chain {
		if err := s.damage(f); err != nil {
			return err
		}
	}
	return nil
}

// isLostFile reports whether an error is about the content or the absence of a file, and not about reaching it.
func isLostFile(err error) bool {
	return errors.Is(err, backup.ErrDamaged) || errors.Is(err, backup.ErrNotBackup) || errors.Is(err, backup.ErrNoBase) ||
		errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.ErrUnexpectedEOF)
}

// nameIntactPoint replaces the error about a point with a missing or damaged file by one that names the newest point
// before it that is intact.
func (s *storage) nameIntactPoint(err error) error {
	p := s.point
	if !isLostFile(err) && httpapi.KindOf(err) != httpapi.KindUnhealthy {
		return err
	}
	if p.chain != nil {
		damage := s.chainDamage()
		if !isLostFile(damage) {
			return err
		}
		err = damage
	}
	var unread error
	intact, found := p.listing.NewestIntact(p.End, func(f series.File) bool {
		if unread != nil {
			return false
		}
		damage := s.damage(f)
		if damage != nil && !isLostFile(damage) {
			unread = damage
		}
		return damage == nil
	})
	remedy := "no earlier point is intact: use a full backup, or a later point if there is one"
	if unread != nil {
		remedy = "try an earlier time with --at; the search for an intact point has failed: " + unread.Error()
	} else if found {
		remedy = fmt.Sprintf("the newest intact point before it is %s: give --at %s", intact.ID, exactTime(intact.End))
	}
	if found && p.continued {
		remedy = "start over in an empty fleet, or without the groups of this restore; " + remedy
	}
	return failure(err.Error(), remedy, httpapi.KindUnhealthy)
}

// seriesDamage returns an error if any point of the chosen series lacks a file, or needs a damaged one.
func (s *storage) seriesDamage() error {
	if s.point == nil {
		return usagef("give its directory or S3 prefix", "--all-points is for a continuous backup")
	}
	l := s.point.listing
	var flaws []string
	for _, f := range l.Files {
		if f.Kind == series.Mark {
			continue
		}
		switch err := s.damage(f); {
		case errors.Is(err, fs.ErrNotExist): // it has expired since the listing
		case isLostFile(err):
			flaws = append(flaws, err.Error())
		case err != nil:
			return err
		}
	}
	if broken := windowOf(l).Broken; broken > 0 {
		flaws = append(flaws, "files of "+plural(broken, "point")+" are missing")
	}
	if flaws == nil {
		return nil
	}
	return failure("other points cannot be restored: "+firstOf(flaws, 5),
		"check the storage; verify --at TIME checks the point of one time", httpapi.KindUnhealthy)
}

// fileToInspect returns the newest file of the backup or point at a path.
func (s *storage) fileToInspect(path string) (string, error) {
	if _, f, ok := seriesFile(path); ok && f.Kind == series.Base {
		return path, nil
	}
	paths, err := s.pointFiles([]string{path})
	switch {
	case err != nil:
		return "", s.suggestOlder(err)
	case paths != nil:
		return paths[0], nil
	}
	return s.resolve(path)
}

// ancestors returns a file and those that it is based on. The names of a point's files spare reading all heads.
func (s *storage) ancestors(path string) ([]string, error) {
	if s.point != nil {
		return s.point.paths(), nil
	}
	return backup.Files(s, path)
}

// describeFiles names the files of a backup in a sentence.
func (s *storage) describeFiles(files []string) string {
	if p := s.point; p != nil {
		return fmt.Sprintf("%s %s, which has %s with %s", pointOrIncrement(p.File), p.ID,
			plural(len(files), "file"), byteSize(series.SizeOf(p.chain)))
	}
	return quote.Line(strings.Join(files, " and "))
}

func pointOrIncrement(f series.File) string {
	if f.IsPoint() {
		return "point"
	}
	return "increment"
}
