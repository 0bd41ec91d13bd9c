package engine

import (
	"testing"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
)

// An entry wakes a member in the very iteration in which it is due to be unloaded. If the disk then said that it has nothing to do, the
// next start would apply that entry, which is not committed.
func TestAMemberWithAnUncommittedEntryIsNotLeftOnDisk(t *testing.T) {
	t.Parallel()
	for name, marked := range map[string]bool{"it is not marked": false, "release 2 has marked it": true} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 3, group.RawType("great", func() group.Machine { return new(great) }))
			c.add(g1, "great", drowsy(), 1, 2, 3)
			c.command(g1, Proposal{Body: number(1)})
			c.awaitUnloaded(g1, 1, 2, 3)
			follower := ident.NodeID(1) // a group may be unloaded without a leader, and elects none until it is called
			if info, _ := c.host(follower).Directory.Info(g1); info.Role == consensus.Leader {
				follower = 2
			}
			c.stop(3 - follower)
			c.stop(3)
			var last uint64
			m, err := c.host(follower).loader.onMember(g1, func(m *member) {
				term := m.core.Term() + 1
				before, _ := m.core.TermOf(m.core.LastIndex())
				last = m.core.LastIndex() + 1
				err := m.core.Step(consensus.Message{
					Kind: consensus.MsgAppend, From: m.core.ID()%3 + 1, To: m.core.ID(), Term: term, Index: last - 1, LogTerm: before, Commit: last - 1,
					Entries: []consensus.Entry{{Index: last, Term: term, Kind: consensus.EntryEmpty}},
				})
				if err != nil || m.core.LastIndex() != last {
					t.Errorf("the entry was not taken: %v", err)
				}
				m.loop.touch(m)
				m.stay.used.Store(false)
				m.loop.unload(m)
				if marked {
					if err := m.disk.SaveIdle(durable.IdleMark{Index: last}, m.fence); err != nil {
						t.Error(err)
					}
				} else if !m.applier.Snapshots.MaySnapshot(m.loop.now()) || m.disk.Mark().Index == last {
					t.Error("it is marked as idle")
				}
			})
			if err != nil {
				t.Fatal(err)
			}
			c.eventually("the entry is durable", func() bool { logged, _ := c.nodes[follower].log.Load(m.disk.LogKey()); return logged.Last == last })
			c.stop(follower)
			c.start(follower)
			if applied, _, _ := c.host(follower).Calls.Applied(g1); applied >= last {
				t.Errorf("entry %d counts as applied", applied)
			}
		})
	}
}
