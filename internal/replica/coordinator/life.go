package coordinator

import (
	"context"
	"encoding/binary"

	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// lookAtLife tells the catalog that the group lingers, or no longer does, and then has the group note that.
func (a *agent) lookAtLife(s *rsm.State) {
	life := s.Unreported()
	if life == 0 {
		return
	}
	var key errandKey
	binary.BigEndian.PutUint64(key.id[:], life)
	e := a.errand(key, 0)
	if !a.isDue(e) {
		return
	}
	onlyRejections := s.KeepsOnlyRejections()
	a.start(e, func(ctx context.Context) error {
		if err := a.courier.ReportLife(ctx, a.id, life, onlyRejections); err != nil {
			return err
		}
		chore := protocol.LifeReported{Group: a.id, Life: life}
		return Settle(ctx, a.courier.Poster, a.address().Name, []protocol.Request{chore.Request()})
	}, func(err error) {
		e.done, e.failedAt = err == nil, 0 // no other group waits for it, so it is no Trouble
	})
}
