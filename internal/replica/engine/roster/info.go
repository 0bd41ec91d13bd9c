package roster

import (
	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
)

// Info is what a member publishes about itself after each change.
type Info struct {
	Group       ident.GroupID
	Name, Type  string
	Member      ident.MemberID
	Role        consensus.Role
	Term        uint64
	Leader      ident.NodeID // 0 while unknown
	ConfigIndex uint64
	Asleep      bool
	Unloaded    bool   // it sleeps, and is on disk only. Without a Leader, the group elects one when it is called
	OnlyVoter   bool   // the group has no other voter
	Sealed      uint64 // number of the removal that closed the group, 0 if none; see also Ended
	Fenced      uint64 // number of the recovery that fences the member, 0 if none; see engine.Snapshots.ExportUnsafe
	Failed      error  // why the member was stopped, nil while it runs
	// Divided is set on the leader if the states of the members differ and there is no majority with the same state. It says
	// where, and which commands may be the cause.
	Divided string
	// Unsaved is why the machine could not write its state for the last snapshot.
	Unsaved string
	// LacksQuorum is set on an unloaded leader while too few of its voters are heard. Its Role is Follower meanwhile.
	// When they return, it leads again without an election, and nothing reports that.
	LacksQuorum bool

	AwaitsTurn bool                     // then it counts as Asleep, see the engine's member.turnAt
	Config     *consensus.Configuration // nil while the member is on disk only, or being loaded
}

// Ended reports whether the group has ended itself.
func (i *Info) Ended() bool { return i.Sealed == lifecycle.EndedSeal }

// hasTrouble reports whether the member has failed, differs from others or cannot save its state.
func (i *Info) hasTrouble() bool { return i.Failed != nil || i.Divided != "" || i.Unsaved != "" }

// OnlyDozes reports whether a change from an earlier Info is not worth a report, see the engine's member.publish.
func (i *Info) OnlyDozes(before *Info) bool {
	was, justLoaded := *before, before.Config == nil
	if was.Asleep = i.Asleep; justLoaded {
		was.Config = i.Config
	}
	if was != *i || i.Leader == 0 {
		return false
	}
	return i.Role != consensus.Leader || i.Sealed == 0 && (i.Asleep != before.Asleep || justLoaded)
}
