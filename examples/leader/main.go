// Leader runs a job on one of two nodes at a time: on the node that leads the group "jobs". The hook WhileLeading runs
// the job, and its context ends with the leadership.
//
// A new leader may start before the context of the old one has ended. So every command carries the leader's term, and
// the group refuses commands of old terms. That makes the job safe; the hook alone does not.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
)

// Jobs is what the group replicates: the term of the newest leader, and how many jobs are done.
type Jobs struct {
	Term uint64
	Done int
}

var errOutdated = errors.New("a newer leader has begun")

var jobs = group.DefineObject("jobs", func() *Jobs { return &Jobs{} }).Errors(errOutdated)

// begin announces a new leader, and returns how many jobs are done.
var begin = group.Command(jobs, "begin", func(j *Jobs, term uint64) (int, error) {
	if term < j.Term {
		return j.Done, errOutdated
	}
	j.Term = term
	return j.Done, nil
})

// finish records one more job, if no newer leader has begun.
var finish = group.Command(jobs, "finish", func(j *Jobs, term uint64) (int, error) {
	if term < j.Term {
		return j.Done, errOutdated
	}
	j.Done++
	return j.Done, nil
})

// worker does the jobs of one node while that leads.
type worker struct {
	node    string
	reports chan<- progress
}

type progress struct {
	node string
	done int
}

// work runs while this node leads. It returns as soon as a call fails, since another node may lead then.
func (w *worker) work(ctx context.Context, c group.Caller, name string, term uint64) {
	if _, err := begin.Call(ctx, c, name, term); err != nil {
		return
	}
	for ctx.Err() == nil {
		// Here the program would do the work itself, with ctx.
		done, err := finish.Call(ctx, c, name, term)
		if err != nil {
			return
		}
		select {
		case w.reports <- progress{w.node, done}:
		case <-ctx.Done():
		}
	}
}

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	reports := make(chan progress)
	var nodes []*fleet.Node
	var join []string
	for _, name := range []string{"ann", "bob"} {
		w := &worker{node: name, reports: reports}
		hooked := group.WithHooks(jobs, group.Hooks{WhileLeading: w.work})
		node, err := fleet.Activate(ctx, "zone-"+name, fleet.Config{
			InMemory: true, Local: true, Name: name, Join: join, Types: []group.Type{hooked},
		})
		if err != nil {
			return err
		}
		defer node.Close()
		nodes, join = append(nodes, node), []string{node.GossipAddr()}
	}
	if err := nodes[0].AddConsensusGroup(ctx, "jobs", 2, jobs); err != nil {
		return err
	}
	done := 0
	for _, name := range []string{"ann", "bob", "ann"} {
		if err := nodes[0].TransferLeader(ctx, "jobs", name); err != nil {
			return err
		}
		for mine := 0; mine < 3; {
			p := <-reports
			if p.done <= done {
				continue // a late report of the former leader
			}
			done = p.done
			if p.node == name {
				mine++
			}
		}
		fmt.Println(name, "leads and works")
	}
	return nil
}
