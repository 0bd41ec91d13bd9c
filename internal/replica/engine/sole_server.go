package engine

import (
	"context"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
)

// OnlyHere lists the objects whose stored state or rows only the build of this node can serve, among the voters that are up.
type OnlyHere struct {
	Groups []string
	// Unchecked counts the objects for which that is possible, and whose state was not read.
	Unchecked int
}

// mostLoadedToCheck is how many objects ServedOnlyHere loads.
const mostLoadedToCheck = 1000

// ServedOnlyHere reads the state of an object only if no other voter reads all that this build reads. It ends early with ctx.
func (h *Reports) ServedOnlyHere(ctx context.Context) (only OnlyHere) {
	if h.versions.Mixed() == nil {
		return only
	}
	coverage := h.versions.NewCoverage(h.types)
	loads := 0
	for _, hosted := range h.directory.Hosted() {
		m, u := h.find(hosted.Group)
		var typeName string
		var voters []consensus.Member
		if m != nil && m.published().Config != nil {
			typeName, voters = m.spec.Type, m.published().Config.Voters
		} else if u != nil {
			typeName, voters = u.Common.Type, u.AppendVoters(nil)
		}
		own := h.versions.OwnType(typeName)
		if own == nil || len(own.Schema().Arguments) > 0 && m == nil {
			continue // a state machine has arguments in its schema, and each of its members has a state of its own
		}
		votesWithOthers := len(voters) > 1 && h.health.peers.Tally(voters).Here > 0
		if !votesWithOthers || coverage.Covers(voters, own) {
			continue
		}
		if m == nil {
			loads++
		}
		if ctx.Err() != nil || m == nil && loads > mostLoadedToCheck {
			only.Unchecked++
		} else if name, alone, err := h.servesAlone(ctx, hosted.Group, own, voters); err != nil {
			only.Unchecked++
		} else if alone {
			only.Groups = append(only.Groups, name)
		}
	}
	return only
}

func (h *Reports) servesAlone(ctx context.Context, g ident.GroupID, own *appversion.Type, voters []consensus.Member) (name string, alone bool, err error) {
	m, err := h.loader.loaded(ctx, g)
	if err != nil {
		return "", false, err
	}
	alone, err = h.versions.ServesAlone(ctx, &m.applier, own, voters)
	return m.spec.Name, alone, err
}
