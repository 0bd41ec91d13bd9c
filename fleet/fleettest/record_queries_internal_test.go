package fleettest

import (
	"testing"
	"time"
)

func TestRecordsAnswerTheQueriesOfAllNodes(t *testing.T) {
	inShop(t, func(s *shop) {
		s.callAll(s.add)
		s.callAll(s.add)
		time.Sleep(10 * time.Second)
		before := s.memberCounts()
		for user := range waitingUsers {
			if n, err := s.read.Call(s.t.Context(), s.Node(user%3), userName(user)); n != 2 {
				s.t.Fatalf("user %d has %d: %v", user, n, err)
			}
		}
		after := s.memberCounts()
		answered, loads := after.RecordQueries-before.RecordQueries, after.Loads-before.Loads
		if answered < waitingUsers*3/4 || loads > waitingUsers-answered {
			s.t.Errorf("records have answered %d of %d queries, and %d members were loaded", answered, waitingUsers, loads)
		}
	})
}
