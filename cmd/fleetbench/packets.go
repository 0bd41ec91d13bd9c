package main

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
)

// idleCost is what one node uses while nobody calls the fleet.
type idleCost struct {
	Packets     float64 `json:"packets_per_s"` // the mean of all nodes
	MostPackets float64 `json:"most_packets_per_s"`
	Cores       float64 `json:"cores"`
	AtRest      bool    `json:"at_rest"` // false if the wait for that ran out
}

// awaitRest measures again and again until no replica has to move, and the packets have changed by at most a tenth.
// After the limit, it returns the last measurement.
func (c *children) awaitRest(ctx context.Context, window, limit time.Duration) (idleCost, error) {
	var last idleCost
	for began := time.Now(); ; {
		b, err := ask[view.Balance](ctx, c.first(), "Balance", false)
		if err != nil {
			return last, err
		}
		each, err := askAll[IdleSample](ctx, c, "SampleIdle", func(int) any { return window })
		if err != nil {
			return last, err
		}
		var packets, cores []float64
		for _, s := range each {
			packets, cores = append(packets, s.Packets), append(cores, s.Cores)
		}
		nodes := float64(len(each))
		now := idleCost{Packets: total(packets) / nodes, MostPackets: slices.Max(packets), Cores: total(cores) / nodes}
		settled := b.State != view.BalanceUnknown && b.Left == 0 && b.Moving == 0
		now.AtRest = settled && math.Abs(now.Packets-last.Packets) <= last.Packets/10
		c.say("%.1f packets a second and %.3f cores for each node; %s", now.Packets, now.Cores, b.State)
		if now.AtRest || time.Since(began) > limit {
			return now, nil
		}
		last = now
	}
}

// IdleSample is what a process has used in a second.
type IdleSample struct{ Packets, Cores float64 }

// SampleIdle measures for some time. It counts TCP packets with data, so neither bare acknowledgments nor gossip's UDP.
func (c *child) SampleIdle(window time.Duration, s *IdleSample) error {
	before, err := packetsSent()
	if err != nil {
		return err
	}
	first := usageNow(false)
	err = sleep(c.ctx, window)
	if err != nil {
		return err
	}
	last := usageNow(false)
	after, err := packetsSent()
	seconds := last.At.Sub(first.At).Seconds()
	for socket, sent := range after {
		s.Packets += float64(int32(sent-before[socket])) / seconds
	}
	s.Cores = (last.CPU - first.CPU).Seconds() / seconds
	return err
}
