package records

import (
	"bytes"
	"encoding/binary"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// If the record of an idle leader no longer has the entries that a follower lacks, it sends its state instead. The
// state is small, so it needs no stream: it follows the outlook in the Note of a consensus.MsgSnapshot.

// StateMessage returns the message with the state of a leader's record, or false if only a loaded leader can send it.
// outlook is encoded. It waits for the disk.
func (n *Node) StateMessage(
	g ident.GroupID, u *residency.Unloaded, c *consensus.CatchUp, outlook []byte,
) (consensus.Message, bool) {
	if u.Index != c.Last {
		return consensus.Message{}, false
	}
	s, state, err := n.ReadState(g, u)
	if err != nil || s.Term != c.Term || s.Size > durable.LongSnapshot {
		return consensus.Message{}, false
	}
	config, err := consensus.DecodeConfiguration(s.Config)
	m := c.Snapshot(config, s.ConfigIndex)
	m.Note = joinNote(outlook, state)
	return m, err == nil
}

func joinNote(outlook, state []byte) []byte {
	return append(append(binary.AppendUvarint(nil, uint64(len(outlook))), outlook...), state...)
}

// SplitNote returns the encoded outlook of a message, and the state that it carries. Each is empty if there is none.
func SplitNote(m *consensus.Message) (outlook, state []byte) {
	if m.Kind != consensus.MsgSnapshot {
		return m.Note, nil
	}
	size, n := binary.Uvarint(m.Note)
	if n <= 0 || size > uint64(len(m.Note)-n) {
		return nil, nil
	}
	return m.Note[n:][:size], m.Note[n:][size:]
}

// An install is the step of a record that accepts a state.
type install struct {
	Write
	message residency.Message // for the loaded member, if the record cannot store the state after all
}

// install stores the state of the message that is being stepped.
func (l *Loop) install(g ident.GroupID, w Write, m residency.Message, outlook *Outlook, state []byte) {
	n, meta, next := l.Node, l.message.Snapshot, &w.step.Next
	key := store.Key{Group: g, Member: ident.MemberID(next.ID)}
	written := durable.Written{Size: int64(len(state)), Mark: durable.IdleMark{Index: meta.Index, Due: outlook.Mark}}
	header := written.Header(*meta, durable.VoteOf(next.State))
	m.Body, state = bytes.Clone(m.Body), bytes.Clone(state)
	n.rewriteSoon(rewrite{Folded{Key: key, install: &install{w, m}}, func() (durable.Prepared, error) {
		if n.lacksSpace() || n.Disk.Rows.Has(key) || !n.hasSettingsOf(key, state) {
			return durable.Prepared{}, errNeedsLoad
		}
		writer, err := n.Disk.CreateSmall(key, state)
		return durable.Prepared{Writer: writer, Header: header}, err
	}})
}

// hasSettingsOf reports whether a record's snapshot has the same settings as a state. Only a loaded member can adopt
// others, such as a lease.
func (n *Node) hasSettingsOf(key store.Key, state []byte) bool {
	own := n.Disk.OpenSmall(key)
	if own == nil {
		return false
	}
	was, ownErr := rsm.ReadConfig(&own.Body)
	is, err := rsm.ReadConfig(bytes.NewBuffer(state))
	return ownErr == nil && err == nil && was == is
}
