package sim

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
)

// The names of the counts of the faults that Disturb adds in wide cases.
const (
	FullDisks    = "faults that fill disks"
	StaleCatalog = "faults that starve a catalog"
	ZonePause    = "faults that pause a zone"
	ClockStep    = "faults that step a clock"
	LeaderChange = "faults that change a leader"
)

// Disturb has the repertoire of all models. A fault that is added here reaches every specification.
func (s *rigged) Disturb(seed uint64) (fillsDisks bool) {
	r := rand.New(rand.NewPCG(seed, 0))
	zone := r.IntN(s.plan.zones)
	s.beside.faultUntil = s.now + int64(3*time.Second)
	switch {
	case rig.Wide(s.plan.Seed) && r.IntN(2) == 0:
		return s.disturbWide(r, zone)
	case r.IntN(5) < 2:
		s.upsetCouriers()
	default:
		fault := pick(r, Drop, Delay, Partition, Partition, OneWay, Pause, Crash, Crash, Power, Stall, Stop)
		s.after(time.Duration(r.Int64N(int64(10*(s.plan.latency+s.plan.sync)))), func() {
			s.world.act(fault)(s.world)
			if fault == Power { // it must not wait for a write that comes after the next rest
				s.after(10*time.Second, s.endPowerCuts)
			}
		})
	}
	return false
}

func (s *rigged) disturbWide(r *rand.Rand, zone int) (fillsDisks bool) {
	fault := pick(r, FullDisks, StaleCatalog, ZonePause, ClockStep, LeaderChange)
	s.result.Counts[fault]++
	s.logf("one of the %s, with zone %d of %d nodes", fault, zone, len(s.nodes))
	switch fault {
	case FullDisks:
		s.FillDisks(rig.FullFor)
	case StaleCatalog:
		s.StarveCatalog(zone, pick(r, 3*time.Second, 15*time.Second))
	case ZonePause:
		s.Pause(zone, pick(r, 50*time.Millisecond, 4*time.Second, 12*time.Second))
	case ClockStep: // within the skew that all specifications allow for
		s.SetClock(zone, pick[time.Duration](r, -700, -30, 30, 700)*time.Millisecond)
	case LeaderChange:
		s.Start(s.transferTo(pick(r, "catalog", pick(r, s.groups...).name), zone))
	}
	return fault == FullDisks
}

func (s *rigged) endPowerCuts() {
	for _, n := range s.nodes {
		if n.up && n.disk.ops >= 0 {
			n.crash()
		}
	}
}

func (s *rigged) FillDisks(limit time.Duration) {
	s.fillDisk()
	s.fillDisk()
	if limit > 0 {
		s.after(limit, func() {
			for _, n := range s.nodes {
				n.disk.hasRoom()
			}
		})
	}
}

func (s *rigged) Pause(zone int, d time.Duration) {
	for _, n := range s.nodesIn(zone) {
		if n.up {
			n.pausedUntil = max(n.pausedUntil, s.now+int64(d))
		}
	}
}

func (s *rigged) SetClock(zone int, by time.Duration) {
	s.Skew()
	for _, n := range s.nodesIn(zone) {
		n.clock.shift += s.Now().Add(by).UnixNano() - n.clock.wall(s.now)
	}
}

func (s *rigged) Skew() time.Duration {
	for _, n := range s.nodes {
		s.skew = max(s.skew, time.Duration(n.clock.wall(s.now)-s.Now().UnixNano()).Abs())
	}
	return s.skew
}

func (s *rigged) DelayBackups(d time.Duration) { s.readDelay = d }

// delayRead lets a backup read half of the groups late, as if they had to wait for many others.
func (f *fleetRun) delayRead(ctx context.Context, p *process, request []byte) {
	if f.readDelay > 0 && request[0] == byte(rpc.OpReadState) && f.chance(50) {
		_ = scheduler.Sleep(ctx, p, f.readDelay) // if ctx ends, the read says so
	}
}

func (s *rigged) StarveCatalog(zone int, d time.Duration) {
	s.net.starved = starvation{zone, s.catalog.id, s.now + int64(d)}
}

// A starvation keeps the entries of one group from one zone, which still gets heartbeats.
type starvation struct {
	zone  int
	group ident.GroupID
	until int64
}

// drops reports whether the message that was just checked is lost.
func (s starvation) drops(w *world, to *node) bool {
	return w.now < s.until && w.zoneOf(to) == s.zone &&
		ident.GroupID(binary.LittleEndian.Uint64(w.encoding)) == s.group && w.net.msg.Kind == consensus.MsgAppend
}
