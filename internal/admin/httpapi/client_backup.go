package httpapi

import (
	"context"
	"io"

	"github.com/raftfleet/raftfleet/fleet/view"
)

// Backup asks for a backup, and passes it to receive as it arrives. since is nil or an earlier backup.
func (c *Client) Backup(ctx context.Context, selected view.Selection, since io.Reader, receive func(io.Reader) error) error {
	q := queryOf("prefix", selected.Prefix, "type", selected.Type)
	if len(selected.Names) > 0 && selected.Names[0] != "" {
		q["group"] = selected.Names
	}
	_, err := c.do(ctx, request{route: routeBackup, query: q, stream: since, receive: receive})
	return err
}

// Restore sends a backup, followed by those that it is based on.
func (c *Client) Restore(ctx context.Context, files io.Reader, o view.RestoreOptions) (view.Restored, error) {
	q := queryOf("prefix", o.Prefix, "type", o.Type, "as", o.As, "partial", ifSet(o.Partial),
		"keep_existing", ifSet(o.KeepExisting), "drop_lingering", ifSet(o.DropLingering),
		"pause_effects", ifSet(o.PauseEffects),
		"dry_run", ifSet(o.DryRun), "allow_duplicates", ifSet(o.AllowDuplicates))
	q["group"] = o.Names // also an empty name, which must not select all
	return fetch[view.Restored](ctx, c, request{route: routeRestore, query: q, stream: files, changes: !o.DryRun})
}
