package durable

import (
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
)

// standbyBatch is how many entries of a standby share a sync. A leader sends many more without an acknowledgment.
const standbyBatch = 32

// StandbyMayWait reports whether a write of the catalog can wait for the log's next sync, which comes within a second.
// No commit depends on a learner, and it acknowledges only what is durable. Entries that prepare or make a change of
// the voters never wait, so a promotion is as quick as ever. Neither do committed entries, since the learner is then
// catching up.
func StandbyMayWait(config *consensus.Configuration, self consensus.MemberID, w *consensus.Write) bool {
	isUrgent := func(e consensus.Entry) bool {
		return e.Kind == consensus.EntryConfig || len(e.Data) == 0 || e.Index%standbyBatch == 0 || e.Index <= w.State.Commit
	}
	return len(config.Voters) >= 5 && len(config.Outgoing) == 0 && !config.IsVoter(self) &&
		len(w.Entries) > 0 && !slices.ContainsFunc(w.Entries, isUrgent)
}
