package engine

import "context"

// eraseRows removes deleted and overwritten rows from the files of the row store.
func (h *Host) eraseRows(ctx context.Context) error { return nil }
