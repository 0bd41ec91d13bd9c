package main

import (
	"context"
	"errors"

	"github.com/raftfleet/raftfleet/internal/state/relation"
)

// backupSource opens the backup in some files. With partial, it accepts one that is damaged or lacks groups.
func (a *app) backupSource(ctx context.Context, files []string, identity string, partial bool) (_ relation.Source, close func(), _ error) {
	return nil, nil, errors.ErrUnsupported
}
