package testbed

import (
	"errors"

	"github.com/raftfleet/raftfleet/group"
)

// Room is the state of a room. It ends when the last visitor leaves.
type Room struct{ Visits map[string]int }

type roomType struct {
	*group.Definition[Room]
	Enter, Leave *group.Operation[Room, string, int]
	Visit        *group.Operation[Room, string, int]
}

func NewRoomType(o group.OnDemand) roomType {
	d := group.Define("room", func() *Room { return &Room{Visits: map[string]int{}} }).OnDemand(o)
	return roomType{
		Definition: d,
		Enter: group.Command(d, "enter", func(r *Room, who string) (int, error) {
			r.Visits[who]++
			return r.Visits[who], nil
		}),
		Leave: group.CommandWithMeta(d, "leave", func(m group.Meta, r *Room, who string) (int, error) {
			if _, here := r.Visits[who]; !here {
				return 0, errors.New("never entered")
			}
			delete(r.Visits, who)
			if len(r.Visits) == 0 {
				group.End(m)
			}
			return len(r.Visits), nil
		}),
		Visit: group.Query(d, "visit", func(r *Room, who string) (int, error) { return r.Visits[who], nil }),
	}
}
