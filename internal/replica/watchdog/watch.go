package watchdog

import (
	"context"
	"log/slog"
	"time"
)

// Watch checks the slots and logs the stuck calls until closed is closed. ctx ends when the host begins to close. That
// needs the checks too, but may never end, so they go on only for a while.
func (t *Table) Watch(ctx context.Context, closed <-chan struct{}, log *slog.Logger) {
	ticker := time.NewTicker(t.limits.Every)
	defer ticker.Stop()
	for closing := 0; closing < 4*t.limits.Stuck; {
		select {
		case <-closed:
			return
		case <-ticker.C:
		}
		if ctx.Err() != nil {
			closing++
		}
		var last Call
		for _, r := range t.Check() {
			switch {
			case r.Call == last:
			case r.Kind == Hook:
				log.Warn("a hook does not return; the group takes no commands until it does", "hook", r.Operation, "group", r.Name,
					"stack", r.Stack)
			default:
				log.Error("a call of the program does not return; its group waits for it", "group", r.Name,
					"call", r.Call.String(), "for", r.For, "stack", r.Stack)
			}
			last = r.Call
		}
	}
}
