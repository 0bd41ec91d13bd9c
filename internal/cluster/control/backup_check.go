package control

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/placement"
)

// A request can cross a cut only if it is sent after the backup began to read, by a process that does not know the cut's number. That process
// was out of reach at the start, or has started since. No state shows such a request. So each process records when it last sent one with each of
// its two newest numbers, and the backup asks for that before it ends its file.

// CutRequest gives a node the number of a backup. The answer is a cutReports.
type CutRequest struct {
	Number uint64
	// End is the sender's engine.Clock.CutEnd. If one increment follows another at once, no heartbeat has that number.
	End uint64 `msgpack:",omitempty"`
	// PassTo has nodes that the sender does not reach. The answer then has their reports instead of the node's own.
	PassTo []ident.NodeID
}

type cutReports map[ident.NodeID]cutReport

type cutReport struct {
	Boot uint64        // identifies the process
	Sent bool          // it has sent a request with a lower number
	Ago  time.Duration // at least so long before it answered

	Start uint64    `msgpack:",omitempty"` // counts the processes of the node
	Heard []process `msgpack:",omitempty"` // see Cuts.Heard
	// Witness says that Heard has all processes since this one learned the number.
	Witness bool `msgpack:",omitempty"`
	// Ended says that the node has heard that the backup is over.
	Ended bool `msgpack:",omitempty"`

	latest int64 // the latest time at which that can have been, by the monotonic clock of the node that has asked
}

// stamps has the last request with the newest number, and the last one with a lower number.
type stamps struct {
	mu             sync.Mutex
	newest, before stamp
}

type stamp struct {
	used   bool
	number uint64
	at     int64 // monotonic
}

// Stamp gives a request the newest number of a backup that this node knows.
func (ctl *Cuts) Stamp(r *protocol.Request) {
	if r.Begins() || r.Kind == protocol.RequestCollect { // a caller has caused it, and no group
		r.Cut = ctl.Clock.Cut()
		return
	}
	s := &ctl.stamps
	s.mu.Lock()
	defer s.mu.Unlock()
	now := ctl.Exec.Monotonic()
	if r.Cut = ctl.Clock.Cut(); r.Cut != s.newest.number {
		s.before = s.newest
	}
	s.newest = stamp{true, r.Cut, now}
}

// below returns a stamp that is at least as late as the last one with a lower number.
func (s *stamps) below(number uint64) stamp {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.newest.number < number {
		return s.newest
	}
	return s.before
}

func (ctl *Cuts) serveCut(ctx context.Context, r CutRequest) cutReports {
	ctl.Clock.RaiseCut(r.Number)
	ctl.Clock.RaiseCut(r.End)
	if len(r.PassTo) > 0 {
		return ctl.askCut(ctx, slices.DeleteFunc(r.PassTo, ctl.Health.IsGone), CutRequest{Number: r.Number}, cutTimeout/2)
	}
	last, isLong := ctl.long.stampBelow(r.Number)
	if !isLong {
		last = ctl.stamps.below(r.Number)
	}
	report := cutReport{Boot: ctl.Boot, Sent: last.used, Ago: time.Duration(ctl.Exec.Monotonic() - last.at), Start: ctl.start}
	report.Heard = ctl.witness.since(r.Number)
	report.Ended = ctl.Clock.CutEnd() > r.Number
	report.Witness = (isLong && !report.Ended) || ctl.Clock.Cut() == r.Number
	return cutReports{ctl.ID: report}
}

func (ctl *Cuts) askCut(ctx context.Context, nodes []ident.NodeID, r CutRequest, timeout time.Duration) cutReports {
	all := make(cutReports)
	rpc.AskAll(ctx, ctl.Client, nodes, rpc.EncodeRequest(rpc.OpForward, Request{Cut: &r}), timeout, func(_ ident.NodeID, some cutReports, err error) {
		if err != nil {
			return
		}
		for node, report := range some {
			report.latest = ctl.Exec.Monotonic() - int64(report.Ago)
			all[node] = report
		}
	})
	return all
}

// surveyCut asks some nodes for their reports. Those that answer then ask all other nodes with members.
func (ctl *Cuts) surveyCut(ctx context.Context, number uint64, nodes []ident.NodeID) cutReports {
	r := CutRequest{Number: number, End: ctl.Clock.CutEnd()}
	reports := ctl.askCut(ctx, nodes, r, cutTimeout)
	for _, node := range ctl.hostingNodes() {
		if _, answered := reports[node]; !answered {
			r.PassTo = append(r.PassTo, node)
		}
	}
	if len(r.PassTo) > 0 {
		maps.Copy(reports, ctl.askCut(ctx, slices.Sorted(maps.Keys(reports)), r, cutTimeout))
	}
	return reports
}

// hostingNodes returns the nodes that have members. A subscriber returns all that may have some.
func (ctl *Cuts) hostingNodes() (nodes []ident.NodeID) {
	if c := ctl.Catalog.View(); c != nil {
		for _, node := range c.Nodes() {
			if c.NumHosted(node.ID) > 0 || c.Partial() && node.State != placement.Inactive {
				nodes = append(nodes, node.ID)
			}
		}
	}
	return nodes
}

// checkCut returns an error if a process has served groups without knowing of a cut, and the verdict says if that cannot be ruled out. The
// backup must have read all its states. The nodes that told their log ends have run during it.
func (ctl *Cuts) checkCut(ctx context.Context, c cut, read *states) (v backup.Verdict, _ error) {
	reports := ctl.surveyCut(ctx, c.number, append(ctl.Peers.Active(), ctl.ID))
	if err := ctx.Err(); err != nil {
		return v, err
	}
	var unsafe []ident.NodeID
	for node, r := range reports {
		if r.Boot != c.reports[node].Boot && r.Sent && r.latest >= c.began {
			unsafe = append(unsafe, node)
		}
	}
	for node, has := range read.ends {
		first, reported := c.reports[node]
		knew := c.told[node] && (!reported || first.Boot == has.of(noGroup).Boot)
		if last, answered := reports[node]; !knew && (!answered || last.Boot != has.of(noGroup).Boot) {
			unsafe = append(unsafe, node)
		}
	}
	if v.Disturbed = len(unsafe) > 0; v.Disturbed {
		return v, fmt.Errorf("node %s ran without knowing of the backup, which may therefore have only a part of a message or transaction: try again: %w",
			ctl.nodeNames().Of(slices.Min(unsafe)), catalog.ErrRefused)
	}
	hosts := slices.Compact(slices.Sorted(slices.Values(append(ctl.hostingNodes(), c.hosts...))))
	hidden := hiddenNodes(hosts, c.reports, reports)
	if v.Disturbed = len(hidden) > 0; v.Disturbed {
		v.Unconfirmed = []string{fmt.Sprintf("these nodes (%s) may have run without knowing of the backup, which would then have only a part of a message or transaction",
			strings.Join(ctl.nodeNames().AllOf(hidden), ", "))}
	}
	// A group that has ended lingers with its saved state only until it hears that the backup is over.
	ended := slices.ContainsFunc(slices.Collect(maps.Values(reports)), func(r cutReport) bool { return r.Ended })
	if ended && read.metGone.Load() {
		v.Disturbed = true
		v.Unconfirmed = append(v.Unconfirmed,
			"the fleet took the backup for finished while it ran, so it may lack a group that has ended meanwhile")
	}
	return v, nil
}
