package main

import (
	"context"
	"errors"
	"time"

	"github.com/raftfleet/raftfleet/internal/admin/dataimport"
)

// checkKeys reports the duplicates in a file. It fails only if it is interrupted, since the import itself checks each
// key again.
func (a *app) checkKeys(ctx context.Context, im *dataimport.Import, report func(*dataimport.Problem)) error {
	a.searchDuplicates(ctx, im, func(progress func(int)) error { return im.Duplicates(ctx, 0, report, progress) })
	return ctx.Err()
}

// withDuplicates takes the error of an import, which may be nil. If it has stopped at a duplicate, the result lists all
// of them with their keys.
func (a *app) withDuplicates(ctx context.Context, im *dataimport.Import, p *dataimport.Progress, stopped error) error {
	problems, refused := errors.AsType[dataimport.Problems](stopped)
	if !refused {
		return stopped
	}
	a.searchDuplicates(ctx, im, func(progress func(int)) (err error) {
		problems, err = im.Explain(ctx, p, problems, progress)
		return err
	})
	return problems
}

func (a *app) searchDuplicates(ctx context.Context, im *dataimport.Import, search func(progress func(rows int)) error) {
	line := meter{app: a, next: time.Now().Add(time.Second)}
	err := search(func(rows int) {
		line.show(func() string { return im.Table.Name + ": the keys of " + plural(rows, "row") + " checked" })
	})
	line.clear()
	if err != nil && ctx.Err() == nil {
		a.warn("%s: not all keys of unique global indexes were checked: %s", im.Table.Name, inWords(err.Error()))
	}
}
