package timeline

import (
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// One step of a burial moves about so much.
const buriedRows, buriedBytes = 2000, 1 << 20

// remains returns the spaces that an object has beside its history.
func (h *recorder) remains() []string { return slices.DeleteFunc(h.rows.Spaces(), history.Owns) }

func (h *recorder) dropRemains() {
	if h.Burying {
		for _, space := range h.remains() {
			h.rows.Drop(space)
		}
		h.Burying = false
	}
}

// bury moves some rows of an object that has ended into its history. Its next life waits until all are moved.
func (h *recorder) bury() {
	j := h.rows
	if left := j.Total().Bytes - history.Bytes(j); h.Since >= h.Ended || h.Paused {
		h.dropRemains()
		h.Restart(h.Since, h.Cause) // older changes may be deltas from those rows
	} else if left > h.Policy.MaxBytes() {
		h.dropRemains()
		h.Restart(h.Ended, history.EndedLarge)
	}
	if !h.Burying {
		h.nextResult()
		return
	}
	var some []history.Version
	size := 0
	for _, space := range h.remains() {
		for key, value := range j.Scan(space, rows.Range{}) {
			if len(some) == buriedRows || size > buriedBytes {
				break
			}
			some, size = append(some, history.Version{Space: space, Key: key}), size+len(key)+len(value)
		}
	}
	for _, row := range some {
		j.Set(row.Space, row.Key, nil)
	}
	h.at, h.label.Operation, h.Burying = h.Ended, operationEnd, len(h.remains()) > 0
	if h.Burying {
		h.draft.AppendUnasked(nil) // so that there is an entry even if all items wait
	} else {
		h.record(&protocol.Run{}, 0, false)
	}
}
