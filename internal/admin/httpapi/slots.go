package httpapi

import (
	"cmp"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/quota"
)

const (
	// reservedFiles is how many open files the API leaves for the log and the other nodes, or half of them if that is less. A node that cannot open a
	// file of its log stops.
	reservedFiles = 2048
	// maxConnections is how many connections a node holds beside those of watches.
	maxConnections = 10_240
	// fewestConnections is how many of them watches leave, or half of all if that is less.
	fewestConnections = 512
)

// capacity is what a process holds within its limit of open files.
type capacity struct {
	connections int // all
	watches     int
	calls       int // under way. They leave connections on which others are answered
}

func (o Options) capacity(files int) (c capacity) {
	usable := files - min(reservedFiles, files/2)
	c.watches = max(1, min(o.MaxWatches, usable-min(fewestConnections, usable/2)))
	others := min(maxConnections, usable-c.watches)
	c.connections, c.calls = c.watches+others, max(1, others-others/4)
	return c
}

// A room is a bound of which each request takes a place.
type room struct {
	*quota.Bound
	place        int64
	reason       quota.Reason
	what, remedy string // for a refusal
}

func newRoom(places int, what string) *room {
	return &room{Bound: quota.New(int64(places)), place: 1, reason: quota.Requests, what: what}
}

// takePlace returns a place in a room.
func (s *Server) takePlace(in *room, u quota.User) (quota.Claim, error) {
	c := in.For(u)
	if c.Take(in.place) {
		return c, nil
	}
	s.options.Refusals.Add(time.Now(), u, in.reason)
	text := fmt.Sprintf("the node has room for %d %s, and none left for this caller: one group or token gets three quarters of it", in.Limit()/in.place, in.what)
	return c, newError(KindOverloaded, cmp.Or(in.remedy, kinds[KindOverloaded].remedy), text)
}

// pace returns an error if a caller is faster than the rate of its token. opens says that a client opens a session.
func (s *Server) pace(who *caller, group string, opens bool) error {
	who = who.newest()
	limiter := who.rate
	if opens {
		limiter = who.opens
	}
	if limiter == nil || limiter.Allow() {
		return nil
	}
	s.options.Refusals.Add(time.Now(), quota.User{Group: group, Token: who.name}, quota.Rate)
	return newError(KindOverloaded, "call less often, or raise rate=NUMBER in the line of the token file that has this token",
		fmt.Sprintf("the token of %s allows %d calls a second at each node", who.name, who.rate.Burst()))
}
