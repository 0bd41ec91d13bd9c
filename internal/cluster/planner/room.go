package planner

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/traffic"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/placement"
)

const (
	// In a fleet with rows on disk, a group is large from the part 1/largeInFloor of the smallest Disk.Floor. Plans count the other groups with their
	// mean, and on a small volume that error would exceed all margins. For volumes of 8 GiB or more, this is the default of Limits.LargeKiB.
	largeInFloor = 40
	// While plans lack room, the nodes are asked to free some. The pause between two requests doubles up to longestAskPause.
	longestAskPause = 10 * time.Minute
	// noRoomCooldown is how long a group stays after a move was taken back for lack of room. The disks are recorded anew by then.
	// It doubles with each failure, but only noRoomDoublings times: tables on a full node may be waiting for the move.
	noRoomCooldown  = 3 * SurveyEvery
	noRoomDoublings = 2
)

// largeBytes returns the size from which groups are recorded singly.
func largeBytes(u *catalog.Usage, limits *Limits) int64 {
	large := int64(limits.LargeKiB) << 10
	for _, disk := range u.Disks {
		if disk.Floor > 0 {
			large = min(large, disk.Floor/largeInFloor)
		}
	}
	return large
}

// Request returns what to ask the nodes in the next survey. problems are those of the last plan.
func (s *Surveyor) Request(c *catalog.Machine, limits *Limits, problems []placement.Problem, now time.Time) traffic.Heavy {
	request := traffic.Heavy{Bytes: largeBytes(c.Usage(), limits) / 2, Calls: float64(limits.HotCalls) / 2}
	lacksRoom := func(p placement.Problem) bool { return p.Kind == placement.NoRoom || p.Kind == placement.FillsUp }
	switch waited := now.Sub(s.askedAt); {
	case !slices.ContainsFunc(problems, lacksRoom):
		s.askPause = 0
	case waited >= s.askPause:
		request.MakeRoom = true
		s.askedAt, s.askPause = now, min(max(2*s.askPause, 2*SurveyEvery), longestAskPause)
	}
	return request
}

// Room tells which nodes have room for a member, by the catalog's record and with all targets reached.
type Room struct {
	catalog *catalog.Machine
	usage   *catalog.Usage
	census  placement.Census
}

// RoomIn returns the Room of a catalog.
func RoomIn(c *catalog.Machine) Room {
	r := Room{catalog: c, usage: c.Usage()}
	if len(r.usage.Disks) > 0 {
		r.census = Census(c)
	}
	return r
}

// used returns the bytes of a node's members.
func (r Room) used(node ident.NodeID) int64 {
	return r.census.Extra[node].Bytes + int64(r.census.Members[node])*r.usage.Typical.Bytes
}

// Takes reports whether a plan may give a node a member of a group.
func (r Room) Takes(node ident.NodeID, g ident.GroupID) bool {
	disk := r.usage.Disks[node]
	if group, ok := r.catalog.GroupByID(g); ok && r.underReplicated(group) {
		return disk.TakesRepair(r.used(node), r.size(g))
	}
	return disk.Takes(r.used(node), r.size(g))
}

func (r Room) size(g ident.GroupID) int64 { return cmp.Or(r.usage.Bytes[g], r.usage.Typical.Bytes) }

// underReplicated reports whether a group has fewer working replicas than it should.
func (r Room) underReplicated(g *catalog.Group) bool {
	working := 0
	for _, m := range g.Configured() {
		damaged := g.Cause.Kind == placement.Damaged && g.Cause.From == m.Node && !slices.Contains(g.Target, m)
		if node, ok := r.catalog.Node(m.Node); ok && node.State != placement.Dead && !damaged {
			working++
		}
	}
	return working < g.Replicas
}

// refuses reports whether a node lacks room for the copy of a group that is planned for it. Only a repair counts on being negligible, since the
// size of a small group is an estimate.
func (r Room) refuses(node ident.NodeID, g *catalog.Group) bool {
	disk := r.usage.Disks[node]
	if disk.Floor == 0 {
		return false
	}
	reserve, left := rowstore.ReserveOf(disk.Floor), disk.Space-r.used(node)
	if r.underReplicated(g) {
		return !rowstore.AdmitsCopy(reserve, left, r.size(g.ID))
	}
	return left < rowstore.CopyReserve(reserve)
}

// takeBackOverfilling takes back the moves to nodes that have turned out to lack room. They would keep their slots until they count as stuck, although
// another node may have room.
func (d *decision) takeBackOverfilling(moving map[ident.GroupID]*catalog.Group) {
	if len(moving) == 0 || len(d.Catalog.Usage().Disks) == 0 {
		return
	}
	room := RoomIn(d.Catalog)
	for _, id := range slices.Sorted(maps.Keys(moving)) {
		g := moving[id]
		lacksRoom := func(m catalog.Member) bool { return !slices.Contains(g.Configured(), m) && room.refuses(m.Node, g) }
		late := d.log.Sub(time.Unix(0, g.Since)) > SurveyEvery
		if late && !d.taken[g.ID] && !d.paused(g) && len(g.Configured()) > 0 && slices.ContainsFunc(g.Target, lacksRoom) &&
			!d.lacksQuorum(g) && !d.hopeless(g) {
			d.takeBack(g, noRoomCooldown<<min(g.Failures, noRoomDoublings))
		}
	}
}
