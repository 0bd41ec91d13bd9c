package timeline

import (
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
)

// The recorder is the stage.Timeline: these methods give the result that is being made its time and its label.

func (h *recorder) NoteToken(name string) { h.label.Token = name }
func (h *recorder) NoteUpkeep()           { h.label.Operation = operationUpkeep }

func (h *recorder) NotePeer(name string) {
	if name != "" && len(h.label.Peers) < maxPeers && !slices.Contains(h.label.Peers, name) {
		h.label.Peers = append(h.label.Peers, name)
	}
}

func (h *recorder) Sends(to string) uint64 {
	h.sends = true
	h.NotePeer(to)
	return uint64(h.at)
}

func (h *recorder) Receives(from string, number uint64) {
	h.label.Sent = typedef.Moment(time.Unix(0, int64(number)))
	h.at = max(h.at, h.label.Sent)
	h.NotePeer(from)
}

func (h *recorder) Prepares(own typedef.Steps, peers iter.Seq[string]) stage.Stamp {
	var operations []string
	for _, step := range own {
		if name := typedef.Operation(step.Body); !step.Query && !slices.Contains(operations, name) {
			operations = append(operations, name)
		}
	}
	label := history.Label{Operation: strings.Join(operations, ", "), Token: own[0].Token, Peers: slices.Collect(peers)}
	return stage.Stamp{Time: h.at, Label: label.Append(nil)}
}

func (h *recorder) CommitTime(voted int64) int64 { return max(h.at, voted) }

func (h *recorder) Commits(prepared stage.Stamp, at int64, decides bool) {
	h.label, _ = history.CutLabel(prepared.Label)
	switch h.orders = true; {
	case decides:
		h.at = max(h.at, at)
	case prepared.Time == 0 || at < h.Floor: // the history has begun during the transaction
		h.at, h.unknown = max(h.at, at), true
	default:
		h.at = at
	}
}
