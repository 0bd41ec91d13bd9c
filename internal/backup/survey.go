package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"
)

// survey lists the directory, tells the plan what is there, and removes what is no longer needed. Each of its parts has a time limit, so
// that storage which answers slowly cannot keep the next backup from being tried.
func (s *Schedule) survey(ctx context.Context, fleet Fleet) {
	defer s.update(func(p *plan) { p.surveyed = p.clock })
	limited := func(do func(context.Context)) {
		ctx, cancel := s.Exec.WithTimeout(ctx, retryAfter)
		defer cancel()
		do(ctx)
	}
	var files []file
	var unprepared, err error
	limited(func(ctx context.Context) { unprepared = s.folder().prepare(ctx) })
	limited(func(ctx context.Context) { files, err = s.folder().list(ctx) })
	if err != nil {
		err = cmp.Or(unprepared, err)
		s.update(func(p *plan) { p.unlisted = err })
		if ctx.Err() == nil {
			s.Log.Error("the backups cannot be listed", "dir", s.location(), "error", err)
		}
		return
	}
	p := s.update(func(*plan) {})
	latest := horizon(p.clock, s.Every)
	own := backupsOf(s.Node, files, latest)
	var newest file
	if !p.known {
		limited(func(ctx context.Context) { newest = s.newest(ctx, own, fleet.History, latest) })
	}
	p = s.update(func(p *plan) { p.listed(own, newest) })
	if !p.clock.Before(p.rotateAt) {
		var foreign []file
		limited(func(ctx context.Context) { foreign, err = s.rotate(ctx, files, own, fleet.History, p.last.file) })
		p = s.update(func(p *plan) { p.rotated(foreign, err) })
		if err != nil && ctx.Err() == nil {
			s.Log.Warn("old backups cannot be removed", "dir", s.location(), "error", err)
		}
	}
	limited(func(ctx context.Context) {
		strays := s.strays(ctx, files, own, fleet, p.foreign)
		s.update(func(p *plan) { p.strays = strays })
	})
}

// historyOf reads the beginning of a backup. The history is zero for a file that is not understood.
func (s *Schedule) historyOf(ctx context.Context, f file) (History, error) {
	if f.size == 0 {
		return History{}, nil
	}
	from, err := s.folder().open(ctx, f)
	if err != nil {
		return History{}, err
	}
	defer from.Close()
	r, err := NewReader(from)
	if notUnderstood(err) {
		return History{}, nil
	} else if err != nil {
		return History{}, err
	}
	return History{r.Head.Fleet, r.Head.Restored}, nil
}

// newest returns the last backup of the present fleet, or zero. A backup that cannot be read counts, because the keys may only allow writing.
func (s *Schedule) newest(ctx context.Context, own []file, present History, horizon time.Time) file {
	for _, f := range slices.Backward(own) {
		if f.began.After(horizon) {
			break
		}
		if h, err := s.historyOf(ctx, f); h == present || err != nil && !errors.Is(err, fs.ErrNotExist) {
			return f
		}
	}
	return file{}
}

// rotate removes what interrupted backups of this node have left, and the backups that are too many. Only those of the present history count.
// The others may be all that is left of a fleet whose nodes have started again with empty directories. rotate returns them once the present fleet
// has as many backups as it keeps.
func (s *Schedule) rotate(ctx context.Context, files, own []file, present History, last file) (foreign []file, err error) {
	var failures []error
	var current []file
	for i, f := range own {
		if len(own) <= s.Keep {
			break
		}
		switch h, err := s.historyOf(ctx, f); {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil && i < len(own)-s.Keep:
			failures = append(failures, fmt.Errorf("only backups that can be read are removed: %w", err))
		case err != nil:
		case h == present:
			current = append(current, f)
		default:
			foreign = append(foreign, f)
		}
	}
	if len(foreign) > 0 {
		s.Log.Warn("backups of another fleet, or of a time before the data folders were restored, are never removed: remove them when they are not needed",
			"dir", s.location(), "files", len(foreign))
	}
	if len(current) < s.Keep {
		foreign = nil
	}
	leftovers := slices.DeleteFunc(slices.Clone(files), func(f file) bool { return f.node != s.Node || f.kind != unfinished })
	for _, f := range append(leftovers, surplus(current, s.Keep, last)...) {
		if err := s.folder().remove(ctx, f); err != nil { // a lock on one backup must not keep the others
			failures = append(failures, err)
		}
	}
	if len(failures) > 1 {
		return foreign, fmt.Errorf("%w (and %d more)", failures[0], len(failures)-1)
	}
	return foreign, errors.Join(failures...)
}

// strays returns the files that no node will remove: those of names that have left the fleet, and the foreign ones under this node's name.
func (s *Schedule) strays(ctx context.Context, files, own []file, fleet Fleet, foreign []file) []stray {
	all := straysOf(slices.DeleteFunc(slices.Clone(files), func(f file) bool {
		if f.node == s.Node {
			return !slices.Contains(foreign, f)
		}
		return slices.Contains(fleet.Nodes, f.node)
	}))
	return slices.DeleteFunc(all, func(other stray) bool {
		if other.node == s.Node || len(own) == 0 || !other.newest.began.After(own[max(0, len(own)-s.Keep)].began) {
			return false
		}
		h, _ := s.historyOf(ctx, other.newest) // another fleet that still writes here rotates its own backups
		return h != fleet.History
	})
}
