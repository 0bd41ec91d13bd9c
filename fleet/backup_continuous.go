package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/backup/series"
)

// Points lists the points of the continuous backups in Dir or Store whose files all exist. They are ordered by series,
// and within a series the oldest is first. It reads no file, and needs no node.
func (b Backups) Points(ctx context.Context) (points []view.BackupPoint, err error) {
	all, err := b.listSeries(ctx)
	if err != nil {
		return nil, fmt.Errorf("fleet: list the points of a backup: %w", err)
	}
	for _, l := range all {
		for _, f := range l.Points() {
			if l.Whole(f) {
				points = append(points, f.View())
			}
		}
	}
	return points, nil
}

// OpenPoint opens a point of the continuous backup in Dir or Store, for [Node.Restore]. The reader works until ctx
// ends, and the caller must close it. OpenPoint needs no node.
//
// The error is [io/fs.ErrNotExist] if there is no such point, or if one of its files is missing. It is
// [group.ErrInvalidArgument] if there are several series and o names none. Damage is only found by reading, for example
// with [view.RestoreOptions.DryRun].
func (b Backups) OpenPoint(ctx context.Context, o view.PointOptions) (io.ReadCloser, view.BackupPoint, error) {
	point, names, err := b.findPoint(ctx, o)
	if err != nil {
		return nil, view.BackupPoint{}, fmt.Errorf("fleet: open a point of a backup: %w", err)
	}
	open := func(name string) (io.ReadCloser, error) { return b.store().Open(ctx, name) }
	return series.Join(names, open, o.Decrypt), point.View(), nil
}

func (b Backups) findPoint(ctx context.Context, o view.PointOptions) (point series.File, names []string, err error) {
	all, err := b.listSeries(ctx)
	if err != nil {
		return point, nil, err
	}
	l, err := series.Pick(all, o.Series)
	if errors.Is(err, series.ErrSeveral) {
		err = fmt.Errorf("%w: set PointOptions.Series: %w", err, group.ErrInvalidArgument)
	}
	if err != nil {
		return point, nil, err
	}
	if point, err = l.Choose(o.At); err != nil {
		return point, nil, err
	}
	chain, err := l.Chain(point)
	if whole, ok := l.At(o.At, l.Whole); err != nil && ok {
		err = fmt.Errorf("%w; the newest point with all its files ended at %s", err, whole.End.Format(time.RFC3339Nano))
	}
	for _, f := range chain {
		names = append(names, f.Name())
	}
	return point, names, err
}

func (b Backups) listSeries(ctx context.Context) ([]*series.Listing, error) {
	if b.store() == nil {
		return nil, fmt.Errorf("neither Backups.Dir nor Backups.Store is set: %w", group.ErrInvalidArgument)
	}
	sizes, err := b.store().List(ctx)
	return series.Split(sizes), err
}

// store returns nil if there is neither a Dir nor a Store.
func (b Backups) store() view.BackupStore {
	if b.Store == nil && b.Dir != "" {
		return series.Dir(b.Dir)
	}
	return b.Store
}

func (n *Node) newSeriesWriter() *series.Writer {
	b, backups := n.cfg.Backups, n.control.Backups
	return &series.Writer{
		Store: b.store(), Encrypter: b.Encrypter, Interval: b.Continuous, Window: cmp.Or(b.Window, 24*time.Hour),
		Node: n.id, Name: n.cfg.Name, Exec: n.exec, Log: n.log, Now: n.host.Clock.Now,
		NewID:     func() string { return ident.FleetID(n.bootstrap.NewID()).String() },
		WriteLink: backups.WriteLink, Fleet: backups.SeriesFleet, Gone: backups.Gone, Swap: backups.SwapWriter,
	}
}
