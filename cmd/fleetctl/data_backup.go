package main

import (
	"context"
	"errors"
	"io"
	"iter"

	"github.com/raftfleet/raftfleet/internal/admin/backupsource"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// backupSource opens the backup in some files, which it reads once for that.
func (a *app) backupSource(ctx context.Context, f *dataFlags) (relation.Source, error) {
	in := a.storage(ctx)
	in.choice = f.point
	if err := in.decryptWith(f.identity); err != nil {
		return nil, err
	}
	files, err := in.files(f.backups)
	if err != nil {
		return nil, in.suggestOlder(err)
	}
	a.progress("reading the backup")
	source, err := backupsource.Open(ctx, func() io.ReadCloser { return in.join(files) })
	if a.progress(""); err != nil {
		return nil, in.suggestOlder(backupError(err))
	}
	if f.asStored {
		source = source.AsStored()
	}
	return explainedBackup{source, in}, nil
}

// explainedBackup gives the errors of scans their exit codes and remedies.
type explainedBackup struct {
	*backupsource.Source
	in *storage
}

func (e explainedBackup) Scan(ctx context.Context, s relation.Scan) iter.Seq2[relation.Batch, error] {
	return func(yield func(relation.Batch, error) bool) {
		for b, err := range e.Source.Scan(ctx, s) {
			if errors.Is(err, backupsource.ErrIncomplete) {
				err = httpapi.NewError(httpapi.KindUnhealthy, "use another backup, or leave out what is lost with --partial", err)
			} else if errors.Is(err, backupsource.ErrRenamed) {
				err = httpapi.NewError(httpapi.KindRefused, "add --as-stored, and combine the old and the new column "+
					"with coalesce, or restore the backup and query that fleet", err)
			} else if errors.Is(err, backupsource.ErrOtherVersion) {
				err = httpapi.NewError(httpapi.KindRefused, "add --as-stored to see the data as it is stored, with its version, or restore the backup and query that fleet", err)
			}
			if !yield(b, e.in.suggestOlder(err)) {
				return
			}
		}
	}
}
